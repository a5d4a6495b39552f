#include "core/files/lineage.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/item_only.hpp"
#include "base/markers.hpp"
#include "core/files/cache_key.hpp"
#include "core/records/lineage_digest.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/carried_inputs.hpp"
#include "core/scope/item_lister.hpp"
#include "core/scope/needed_runs.hpp"
#include "core/scope/step_references.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t work_a_need = 20;
constexpr int searched_needs_max = 100;

/// Whether each item may read the whole result of this need. A function may, unless base/item_only.hpp applies. A
/// command may unless each use of the inputs names another need: `grep -r x $HIVE_INPUTS_DIR` reads them all.
bool reads_whole_need(const table_reader& tables, const v1::TaskSpec& spec, const v1::PlanStep& step,
                      const std::string& need) {
  if (has_marker_of(spec, need)) return true;
  if (step.sub_plan() != 0 || step.needs_no_worker()) return false;
  const std::string& hash = spec.cache().source_hash();
  if (hash.starts_with(whole_list_prefix)) return true;
  if (spec.type() != "process") return without_lister_prefix(hash) == hash;
  constexpr std::string_view inputs = inputs_variable_prefix;
  const std::string_view payload = spec.payload();
  std::size_t at = payload.find(inputs);
  if (hash.starts_with(item_only_prefix)) {
    const auto is_own_file = [&](const std::string& name) { return name == need || name == need + ".jsonl"; };
    while (at != std::string_view::npos && !is_own_file(input_name_at(payload.substr(at))))
      at = payload.find(inputs, at + 1);
    return at != std::string_view::npos;
  }
  if (at == std::string_view::npos) return false;
  if (mentions_name(payload, need) || payload.find("/*") != std::string_view::npos) return true;
  std::set<std::string> names;
  for (int i = 0; i < std::min(step.needs_size(), searched_needs_max); ++i) {
    const auto other = views::read_step(tables, spec.plan_id(), step.needs(i));
    // The command can extend a name, as in `"$HIVE_INPUTS_DIR/part"*`.
    if (other && !need.starts_with(other->name())) names.insert(other->name());
  }
  while (at != std::string_view::npos && names.contains(input_name_at(payload.substr(at))))
    at = payload.find(inputs, at + 1);
  return at != std::string_view::npos;
}

/// The needs that the keys of an array's items leave out. Otherwise one changed item would make all of them run.
std::set<std::string> needs_left_out(const table_reader& tables, const v1::TaskSpec& array, const v1::PlanStep& step) {
  std::set<std::string> names{array.fan_out().items_of().begin(), array.fan_out().items_of().end()};
  const auto lister = find_item_lister(array.fan_out());
  if (lister && !reads_whole_need(tables, array, step, lister->step)) names.insert(lister->step);
  return names;
}

/// Notes which parts of an array's items say only where or how often an earlier item ran.
void note_item_shape(const table_reader& tables, plan_id plan, std::uint64_t first_step, const v1::FanOut& fan_out,
                     v1::Lineage& made) {
  const auto lister = fan_out.items_of().empty() ? find_item_lister(fan_out) : item_lister{fan_out.items_of(0), "item"};
  const auto index = lister ? tables.get(table::plan_step_name, step_name_key(plan, lister->step)) : std::nullopt;
  const auto source = index ? views::read_status(tables, first_step + read_u32(*index, 0)) : std::nullopt;
  if (!lister || !source || !source->is_array() || source->array_id() == 0) return;
  if (lister->field == "files") {
    made.set_has_position_prefix(!read_array(tables, source->array_id()).has_names());
  } else if (lister->field == "results" || lister->field == "item") {
    made.set_has_position_prefix(source->lineage().has_position_prefix());
    made.set_result_depth(source->lineage().result_depth() + (lister->field == "results" ? 1 : 0));
  }
}

/// What the needs of the step or item that runs a sub-plan may have left in a shared folder.
std::string side_effects_above(const table_reader& tables, const v1::PlanSpec& plan) {
  const auto caller = plan.parent_step_id() == 0 ? std::nullopt : views::read_status(tables, plan.parent_step_id());
  return caller ? side_effects_of(tables, task_id{plan.parent_step_id()}, *caller) : plan.outer_side_effects();
}

/// A need has no outcome if it was canceled before it was decided, or is being retried.
std::string outcome_of_need(const v1::TaskStatus& need) {
  if (is_final(need.state()) && !need.lineage().outcome().empty()) return need.lineage().outcome();
  lineage_digest digest;
  digest.add_value(std::to_string(need.state()));
  return digest.finish();
}

std::string work_of_need(const v1::TaskStatus& need) {
  return is_final(need.state()) && !need.lineage().work().empty() ? need.lineage().work() : outcome_of_need(need);
}

v1::Lineage lineage_of_needs(const table_reader& tables, const v1::PlanSpec& plan, const v1::TaskStatus& status,
                             const v1::PlanStep& step) {
  const std::uint64_t first_step = plan.first_step_task_id();
  v1::Lineage made;
  std::set<std::string> left_out;
  if (const auto spec = status.is_array() ? views::read_spec(tables, first_step + status.step_index()) : std::nullopt) {
    left_out = needs_left_out(tables, *spec, step);
    note_item_shape(tables, plan_id{status.plan_id()}, first_step, spec->fan_out(), made);
  }
  lineage_digest needs;
  needs.add_digest({}, side_effects_above(tables, plan));
  lineage_digest item_needs = needs;
  lineage_digest side_effects = needs;
  for (const std::uint32_t index : step.needs()) {
    const auto need = views::read_step(tables, status.plan_id(), index);
    const auto ended = views::read_status(tables, first_step + index);
    if (!need || !ended) continue;
    const std::string outcome = outcome_of_need(*ended);
    needs.add_digest(need->name(), outcome);
    if (left_out.contains(need->name())) continue;
    if (status.is_array()) item_needs.add_digest(need->name(), outcome);
    if (!ended->lineage().has_outputs()) side_effects.add_digest(need->name(), work_of_need(*ended));
  }
  made.set_needs(needs.finish());
  if (status.is_array()) made.set_item_needs(item_needs.finish());
  made.set_is_hermetic(true);  // release 1.4.0 reads it
  made.set_side_effects(side_effects.finish());
  made.set_is_in_sub_plan(plan.parent_step_id() != 0);
  return made;
}

/// The earliest known time at which the step was ready, since it was last retried.
std::int64_t first_ready_time(const v1::TaskStatus& status) {
  std::int64_t first = status.finished_unix_ms();
  const auto consider = [&](std::int64_t time) {
    if (time != 0 && time >= status.rerun().since_unix_ms()) first = std::min(first, time);
  };
  consider(status.queued_unix_ms());
  consider(status.started_unix_ms());
  for (const v1::PastAttempt& past : status.past_attempts()) consider(past.queued_unix_ms());
  return first;
}

}  // namespace

bool needs_lineage(const v1::PlannedStep& planned) {
  const v1::PlanStep& step = planned.step();
  const v1::FanOut& items = planned.task().fan_out();
  const bool tolerates_failures = items.max_failures() != 0 || items.max_failures_percent() != 0 ||
                                  step.allow_failure() || !step.failure_condition().empty();
  return step.is_cached() || (planned.task().has_fan_out() && tolerates_failures);
}

bool needs_lineage(const v1::PlanDocuments& documents) {
  return std::any_of(documents.plans().begin(), documents.plans().end(), [](const v1::PreparedPlan& plan) {
    return std::any_of(plan.steps().begin(), plan.steps().end(),
                       [](const v1::PlannedStep& planned) { return needs_lineage(planned); });
  });
}

std::string side_effects_for_rerun(const table_reader& tables, plan_id earlier) {
  const auto spec = views::read_plan(tables, earlier.value);
  const auto status = views::read_plan_status(tables, earlier.value);
  if (!spec || !status) return {};
  if (spec->parent_step_id() == 0 || (status->tracks_lineage() && views::read_status(tables, spec->parent_step_id())))
    return side_effects_above(tables, *spec);
  // The calling step's needs are unknown, so only reruns of this sub-plan may share entries.
  lineage_digest digest;
  digest.add_value("sub-plan " + std::to_string(earlier.value));
  return digest.finish();
}

void record_needs(context& on, const plan_record& plan, v1::TaskStatus& status) {
  // After a retry, the items or inner steps that had completed keep the results that they made from the earlier needs.
  const bool continues = status.has_rerun() && (status.array_id() != 0 || status.sub_plan().plan_id() != 0);
  if (continues && status.has_lineage()) return;
  const v1::PlanStep step = require_plan_step(on, plan.id, status.step_index());
  on.work_done += work_a_need * static_cast<std::uint64_t>(step.needs_size());
  v1::Lineage made = lineage_of_needs(on.tables, plan.spec, status, step);
  // A skipped item passes on the runs that its array needs.
  if (step.is_cached() || step.sub_plan() != 0 || status.is_array()) {
    on.work_done += work_a_need * static_cast<std::uint64_t>(step.needs_size());
    note_needed_runs(on.tables, plan.spec, step_task(plan, status.step_index()), made);
  }
  if (plan.status.has_fingerprints()) {
    on.work_done += work_a_need * static_cast<std::uint64_t>(step.needs_size());
    const v1::TaskSpec spec = require_spec(on, step_task(plan, status.step_index()));
    *made.mutable_inputs() = status.lineage().inputs();
    expr::budget cost;
    note_received_inputs(on.tables, spec, step, needs_left_out(on.tables, spec, step), cost, *made.mutable_inputs());
    on.work_done += cost.work_done;
  }
  made.set_work(status.lineage().work());
  made.set_run(status.lineage().run());
  made.set_outcome(status.lineage().outcome());
  made.set_share(status.lineage().share());
  made.set_has_outputs(status.lineage().has_outputs());
  *status.mutable_lineage() = std::move(made);
}

bool have_needs_changed(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  const auto step = views::read_step(tables, status.plan_id(), status.step_index());
  if (!step || step->needs().empty()) return false;
  const std::uint64_t own = is_item(status) ? read_array(tables, status.array_id()).task_id() : id.value;
  const bool has_retried_need = std::any_of(step->needs().begin(), step->needs().end(), [&](std::uint32_t index) {
    const auto need = views::read_status(tables, own - status.step_index() + index);
    return need && need->has_rerun() && (status.has_lineage() || need->finished_unix_ms() > first_ready_time(status));
  });
  if (!has_retried_need || !status.has_lineage()) return has_retried_need;
  const auto plan = views::read_plan(tables, status.plan_id());
  const auto decided = is_item(status) ? views::read_status(tables, own) : status;
  if (!plan || !decided) return true;
  const v1::Lineage now = lineage_of_needs(tables, *plan, *decided, *step);
  return is_item(status) ? now.item_needs() != decided->lineage().item_needs()
                         : now.needs() != decided->lineage().needs();
}

bool is_cache_key_outdated(const context& on, task_id id, const v1::TaskStatus& status) {
  if (have_needs_changed(on.tables, id, status)) return true;
  if (!is_item(status) || read_array(on.tables, status.array_id()).items_of().empty()) return false;
  // Only a trigger lets an item run after an earlier item that can still be retried.
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  return step.trigger() != v1::STEP_TRIGGER_UNSPECIFIED &&
         cache_key_of(on.tables, id, status, require_spec(on, id), step).key() != status.cache().key();
}

}  // namespace hive::core
