#include <algorithm>
#include <numeric>
#include <utility>

#include "core/validation/limits.hpp"
#include "plan_files/argo/flattener.hpp"
#include "plan_files/argo/locks.hpp"
#include "plan_files/default_limits.hpp"

namespace hive::plan_files {

using node_kind = argo_step::kind;
namespace {

/// The steps that have ended when all of these have, each once.
std::vector<std::string> ends_of(const std::vector<argo_step>& steps) {
  std::vector<std::string> ends;
  std::set<std::string> known;
  for (const argo_step& step : steps) {
    for (const std::string& end : step.ends) {
      if (known.insert(end).second) ends.push_back(end);
    }
  }
  return ends;
}

bool has_optional(const std::vector<argo_step>& steps) {
  return std::any_of(steps.begin(), steps.end(), [](const argo_step& step) { return step.is_optional; });
}

}  // namespace

std::string argo_flattener::has_started(const std::string& start_step) {
  return start_step.empty() ? std::string{} : "steps" + member_named(start_step) + ".state == 'completed'";
}

void argo_flattener::limit_parallel(std::uint32_t steps_max) {
  const std::uint32_t known = head_.max_parallel();
  head_.set_max_parallel(known == 0 ? steps_max : std::min(known, steps_max));
  items_parallel_ = head_.max_parallel();
}

/// What fails in a nested template cannot be tolerated, but whatever takes care of it must still run.
void argo_flattener::continue_after_failure(const argo_step& step) {
  if (step.type == node_kind::group) head_.set_failure_policy(v1::FAILURE_POLICY_CONTINUE);
}

argo_step argo_flattener::add_group(const argo_map& used, const argo_scope& scope, const std::string& name,
                                    const entry& begin, role as) {
  if (const auto retry = used.find("retryStrategy")) {
    findings_.leave_out(*retry, "retries are supported for a single command, not for a template with several steps");
  }
  if (name.empty()) {
    read_argo_locks(used, scope, false, findings_, *head_.mutable_limits());
  } else if (const auto locks = used.find("synchronization")) {
    findings_.leave_out(*locks,
                        "a nested template with several steps cannot hold a lock; set it on the workflow or on a step");
  }
  const std::uint32_t outer_parallel = std::exchange(items_parallel_, head_.max_parallel());
  lanes outer_lanes = std::exchange(lanes_, {});
  read_parallelism(used, name.empty());
  place at{name.empty() ? std::string{} : name + ".", begin, {}};
  if (begin.is_optional || !begin.condition.empty() || (as.is_queried && !begin.needs.empty())) {
    at.start_step = add_idle(used.where(), name + ".start", begin).name;
    at.first = {{at.start_step}, v1::STEP_TRIGGER_UNSPECIFIED, {}, false};
  }
  argo_step_map known;
  argo_scope inner = scope;
  inner.steps = &known;
  const auto stages = used.find("steps");
  const std::vector<argo_step> last = stages ? add_stages(*stages, inner, known, at, as.is_needed)
                                             : add_dag(argo_map{used.require("dag")}, inner, known, at, as.is_needed);
  items_parallel_ = outer_parallel;
  lanes_ = std::move(outer_lanes);
  argo_step made = last.empty() ? add_idle(used.where(), name.empty() ? "nothing" : name, begin)
                                : close_group(used.where(), name, last, at, as.is_needed);
  read_outputs(used, inner, made);
  return made;
}

/// The plan's max_parallel counts commands at every depth, so it serves only an entrypoint without nested templates.
void argo_flattener::read_parallelism(const argo_map& used, bool is_whole_plan) {
  const auto limit = used.find("parallelism");
  if (!limit) return;
  const auto most = static_cast<std::uint32_t>(read_integer(*limit, 1, limits.plan_steps_max));
  if (is_whole_plan && !calls_group(used)) return limit_parallel(most);
  items_parallel_ = items_parallel_ == 0 ? most : std::min(items_parallel_, most);
  lanes_.count = most;
}

bool argo_flattener::calls_group(const argo_map& used) const {
  std::vector<field> calls =
      used.find("dag") ? items_of(argo_map{used.require("dag")}.find("tasks")) : std::vector<field>{};
  for (const field& stage : items_of(used.find("steps"))) {
    const std::vector<field> own = stage.node.is_list() ? read_items(stage) : std::vector<field>{stage};
    calls.insert(calls.end(), own.begin(), own.end());
  }
  return std::any_of(calls.begin(), calls.end(), [&](const field& item) {
    const argo_map call{item};
    const auto name = call.find("template");
    const auto found = name ? templates_.find(name->node.text()) : templates_.end();
    const auto called = found != templates_.end() ? std::optional{found->second} : call.find("inline");
    return !called || argo_map{*called}.has("steps") || argo_map{*called}.has("dag");
  });
}

std::vector<std::size_t> argo_flattener::wait_for_lanes(const field& origin, const std::string& name, bool is_array,
                                                        entry& begin) {
  if (lanes_.count == 0) return {};
  const std::set<std::string> needed{begin.needs.begin(), begin.needs.end()};
  const auto is_free = [&](const std::vector<std::string>& ends) {
    return std::all_of(ends.begin(), ends.end(), [&](const std::string& end) { return needed.contains(end); });
  };
  std::vector<std::size_t> taken;
  if (is_array) {
    lanes_.ends.resize(lanes_.count);
    taken.resize(lanes_.count);
    std::iota(taken.begin(), taken.end(), 0);
  } else if (const auto free = std::find_if(lanes_.ends.begin(), lanes_.ends.end(), is_free);
             free != lanes_.ends.end()) {
    taken = {static_cast<std::size_t>(free - lanes_.ends.begin())};
  } else if (lanes_.ends.size() < lanes_.count) {
    taken = {lanes_.ends.size()};
    lanes_.ends.emplace_back();
  } else {
    taken = {lanes_.next++ % lanes_.count};
  }
  std::set<std::string> earlier;
  for (const std::size_t lane : taken) {
    if (!is_free(lanes_.ends[lane])) earlier.insert(lanes_.ends[lane].begin(), lanes_.ends[lane].end());
  }
  if (earlier.empty()) return taken;
  wait_for(add_idle(origin, name + ".turn", {{earlier.begin(), earlier.end()}, v1::STEP_TRIGGER_ENDED, "false", true}),
           begin);
  return taken;
}

void argo_flattener::wait_for(const argo_step& skipped, entry& begin) {
  if (begin.needs.empty() && begin.trigger == v1::STEP_TRIGGER_UNSPECIFIED)
    begin.trigger = v1::STEP_TRIGGER_NONE_FAILED;
  begin.needs.push_back(skipped.name);
}

/// A step behind the last ones, if others wait for the template.
argo_step argo_flattener::close_group(const field& origin, const std::string& name, const std::vector<argo_step>& last,
                                      const place& at, bool is_needed) {
  argo_step made;
  made.type = node_kind::group;
  made.start_step = at.start_step;
  made.ends = ends_of(last);
  made.is_optional = has_optional(last) || !at.start_step.empty();
  if (!is_needed) return made;
  if (last.size() == 1 && at.start_step.empty() && !last[0].is_optional && !last[0].name.empty()) {
    made.name = last[0].name;  // nothing more is needed behind a single one
    return made;
  }
  entry end = entry_after(last, at);
  if (!at.start_step.empty()) end = {end.needs, v1::STEP_TRIGGER_NONE_FAILED, has_started(at.start_step), true};
  const argo_step closing = add_idle(origin, name, end);
  made.name = closing.name;
  made.ends = closing.ends;
  made.is_optional = !at.start_step.empty();
  return made;
}

/// When all of these have ended well. One that was skipped is no reason to skip what comes after it.
argo_flattener::entry argo_flattener::entry_after(const std::vector<argo_step>& before, const place& at) {
  if (!has_optional(before)) return {ends_of(before), v1::STEP_TRIGGER_UNSPECIFIED, {}, false};
  return {ends_of(before), v1::STEP_TRIGGER_NONE_FAILED, has_started(at.start_step), false};
}

std::vector<argo_step> argo_flattener::add_stages(const field& stages, const argo_scope& scope, argo_step_map& known,
                                                  const place& at, bool is_needed) {
  std::vector<argo_step> before;
  const std::vector<field> all = read_items(stages);
  for (std::size_t i = 0; i < all.size(); ++i) {
    // A stage is a list; a single step may stand in its place.
    const std::vector<field> calls = all[i].node.is_list() ? read_items(all[i]) : std::vector<field>{all[i]};
    std::vector<argo_step> stage;
    lanes_ = {lanes_.count, {}, 0};  // the stage before has ended
    for (const field& item : calls) {
      const entry begin = before.empty() ? at.first : entry_after(before, at);
      stage.push_back(add_call(argo_map{item}, scope, at, begin, {is_needed || i + 1 < all.size(), false, false}));
    }
    // Those beside it are not known to a step.
    for (std::size_t k = 0; k < calls.size(); ++k) known[read_text(argo_map{calls[k]}.require("name"))] = stage[k];
    if (!stage.empty()) before = std::move(stage);
  }
  return before;
}

}  // namespace hive::plan_files
