#include "plan_files/argo/flattener.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/argo/locks.hpp"
#include "plan_files/default_limits.hpp"

namespace hive::plan_files {
namespace {

using step_kind = argo_step::kind;
using loop_kind = argo_loop::kind;

constexpr std::size_t flat_steps_max = 100'000;
constexpr std::size_t written_items_max = 1'000;
constexpr std::size_t depth_max = 30;
const argo_keys call_keys = {"template",  "inline",       "arguments",  "when",       "withItems",
                             "withParam", "withSequence", "hooks",      "continueOn", "onExit",
                             "depends",   "dependencies", "templateRef"};

/// What else a template can be in Argo; told with its keys.
constexpr std::array foreign_work{"resource", "data", "containerSet", "plugin"};

bool is_group(const argo_map& used) { return used.has("steps") || used.has("dag"); }
bool is_work(const argo_map& used) { return used.has("container") || used.has("script") || used.has("http"); }

}  // namespace

argo_flattener::argo_flattener(argo_defaults defaults, const argo_globals& globals, argo_library& library,
                               v1::PlanDocument& head, argo_findings& findings)
    : defaults_(std::move(defaults)), globals_(globals), library_(library), head_(head), findings_(findings) {
  use_templates(defaults_.spec);
}

void argo_flattener::add_entrypoint(const field& name, const std::vector<field>& artifacts) {
  std::map<std::string, argo_text> arguments;
  for (const std::string& parameter : globals_.parameters) {
    arguments[parameter] = expression("params" + member_named(parameter));
  }
  const auto first = templates_.find(read_text(name));
  const auto inputs =
      first == templates_.end() ? std::vector<field>{} : listed_in(argo_map{first->second}, "inputs", "artifacts");
  for (const field& item : artifacts) {
    const std::string given = read_text(argo_map{item}.require("name"));
    const bool is_input = std::any_of(inputs.begin(), inputs.end(), [&](const field& one) {
      return read_text(argo_map{one}.require("name")) == given;
    });
    if (!is_input || arguments.contains(artifact_key(given))) continue;
    if (auto file = read_artifact(argo_map{item}, argo_scope{globals_}))
      arguments[artifact_key(given)] = *std::move(file);
  }
  add_root(name, arguments, false);
}

void argo_flattener::add_exit_handler(const field& handler) {
  is_at_end_ = true;
  argo_scope scope{globals_};
  scope.is_at_end = true;
  if (handler.node.is_text()) {
    std::map<std::string, argo_text> arguments;
    for (const std::string& name : globals_.parameters) arguments[name] = expression("params" + member_named(name));
    add_root(handler, arguments, true);
  } else {
    const argo_map hook{handler};
    hook.check_keys({"template", "arguments"}, findings_);
    add_root(hook.require("template"), read_arguments(hook, scope), true);
  }
  is_at_end_ = false;
}

void argo_flattener::add_root(const field& name, const std::map<std::string, argo_text>& arguments, bool is_at_end) {
  const std::string wanted = read_text(name);
  const auto found = templates_.find(wanted);
  if (found == templates_.end()) return findings_.add_mistake(name, "there is no template '" + wanted + "'");
  const argo_map used{found->second};
  argo_scope scope{globals_};
  scope.is_at_end = is_at_end;
  scope.inputs = read_inputs(used, arguments);
  // The steps of the first template stand in the plan itself, those of an exit handler behind its name.
  const std::string own_name = is_group(used) && !is_at_end ? std::string{} : wanted;
  add_template(used, scope, own_name, {}, {}, nullptr);
}

argo_step argo_flattener::add_call(const argo_map& call, const argo_scope& scope, const place& at, entry begin,
                                   role as) {
  call.check_keys(call_keys, findings_);
  const std::string name = at.prefix + read_name(call.require("name"), limits.name_bytes_max);
  const bool has_hooks = call.has("onExit") || call.has("hooks");
  as.is_needed = as.is_needed || has_hooks;
  as.is_queried = as.is_queried || has_hooks;
  // A template of another file finds its own templates there.
  auto own_templates = call.has("templateRef") ? std::optional{templates_} : std::nullopt;
  const auto used = find_template(call, scope);
  const auto loop = used ? read_loop(call, *used, scope) : std::nullopt;
  argo_step made;
  if (!used || !loop) {
    made = add_placeholder(call.where(), name, begin);
  } else if (loop->type != loop_kind::list || is_work(*used)) {
    made = add_once(call, *used, *loop, scope, name, std::move(begin), as);
  } else {
    made = add_rounds(call, *used, loop->items, scope, at, std::move(begin), as);
  }
  if (own_templates) templates_ = *std::move(own_templates);
  if (!used) return made;
  const std::vector<std::string> hook_ends = add_hooks(call, scope, at, made);
  made.ends.insert(made.ends.end(), hook_ends.begin(), hook_ends.end());
  return made;
}

/// What the step is repeated for. Unless it is a command, items that the file has come as a list, to be written out.
/// Nothing, and told, if a plan cannot do so.
std::optional<argo_loop> argo_flattener::read_loop(const argo_map& call, const argo_map& used,
                                                   const argo_scope& scope) {
  try {
    argo_loop loop = read_argo_loop(call, scope);
    if (loop.type == loop_kind::none || is_work(used)) return loop;
    if (loop.type == loop_kind::computed && is_group(used)) return loop;
    return argo_loop{loop_kind::list, written_items(loop, written_items_max), 0, 0, {}};
  } catch (const argo_unsupported& problem) {
    for (const char* key : {"withItems", "withParam", "withSequence"}) {
      if (const auto items = call.find(key)) findings_.leave_out(*items, problem.why);
    }
    return std::nullopt;
  }
}

/// A template of several steps for each item: written out as many times.
argo_step argo_flattener::add_rounds(const argo_map& call, const argo_map& used, const std::vector<json>& items,
                                     const argo_scope& scope, const place& at, entry begin, role as) {
  const std::string name = at.prefix + read_text(call.require("name"));
  place own = at;
  if (begin.is_optional || !begin.condition.empty()) {
    own.start_step = add_idle(call.where(), name + ".start", begin).name;
    begin = {{own.start_step}, v1::STEP_TRIGGER_UNSPECIFIED, {}, false};
  }
  std::vector<argo_step> rounds;
  argo_scope round = scope;
  for (const json& item : items) {
    round.item = item;
    rounds.push_back(add_once(call, used, {}, round, name + "." + std::to_string(rounds.size()), begin, as));
  }
  if (rounds.empty()) return add_idle(call.where(), name, begin);
  argo_step made = close_group(call.where(), name, rounds, own, as.is_needed);
  for (const argo_step& one : rounds) made.has_when = made.has_when || one.has_when;
  return made;
}

argo_step argo_flattener::add_once(const argo_map& call, const argo_map& used, const argo_loop& loop,
                                   const argo_scope& scope, const std::string& name, entry begin, role as) {
  argo_scope own = scope;
  own.is_in_array = loop.type != loop_kind::none;
  own.step_name = read_text(call.require("name"));
  std::string when = read_when(call, own);
  std::string item_condition;
  if (own.is_in_array && names_item(when)) item_condition.swap(when);
  begin.condition = both_hold(begin.condition, when);
  begin.is_optional = begin.is_optional || !when.empty();
  const auto go_on = call.find("continueOn");
  const bool is_continued = go_on && argo_map{*go_on}.is_set("failed");
  if (is_continued && is_group(used)) {
    findings_.leave_out(*go_on, "is not supported on a template with several steps: set it on the individual steps");
  }
  as.is_tolerated = as.is_tolerated || is_continued;
  argo_scope inner{globals_};
  inner.is_at_end = scope.is_at_end;
  inner.step_name = own.step_name;
  inner.inputs = read_inputs(used, read_arguments(call, own));
  const v1::FanOut items = own.is_in_array ? to_fan_out(loop, item_condition) : v1::FanOut{};
  const auto taken =
      used.has("suspend") ? std::vector<std::size_t>{} : wait_for_lanes(call.where(), name, own.is_in_array, begin);
  argo_step made = add_template(used, inner, name, begin, as, own.is_in_array ? &items : nullptr);
  for (const std::size_t lane : taken) lanes_.ends[lane] = made.ends;
  made.has_when = !when.empty();
  made.is_continued = is_continued && !is_group(used);
  return made;
}

/// Without a condition that a plan can say the step does not run: nothing happens that should not.
std::string argo_flattener::read_when(const argo_map& call, const argo_scope& scope) {
  const auto when = call.find("when");
  if (!when) return {};
  try {
    return translate_when(read_text(*when), scope);
  } catch (const argo_unsupported& problem) {
    findings_.leave_out(*when, problem.why + (findings_.is_partial() ? "; the step is skipped" : ""));
    return "false";
  }
}

argo_step argo_flattener::add_template(const argo_map& used, const argo_scope& scope, const std::string& name,
                                       const entry& begin, role as, const v1::FanOut* items) {
  const field& where = used.where();
  const std::string key = std::string{where.file_name} + ":" + std::to_string(where.node.line()) + ":" + where.path;
  if (std::find(open_templates_.begin(), open_templates_.end(), key) != open_templates_.end()) {
    findings_.leave_out(used.where(), "recursive templates are not supported; use 'repeat' to repeat a single step");
    return add_placeholder(used.where(), name, begin);
  }
  if (open_templates_.size() == depth_max || steps_.size() + other_steps_ >= flat_steps_max) {
    refuse(used.where(), "the templates expand to more than " + std::to_string(flat_steps_max) +
                             " steps, or are nested deeper than " + std::to_string(depth_max));
  }
  check_template(used);
  open_templates_.push_back(key);
  argo_step made = !is_group(used)    ? add_work(used, scope, name, begin, as, items)
                   : items == nullptr ? add_group(used, scope, name, begin, as)
                                      : add_sub_plan(used, scope, name, begin, as, *items);
  publish_outputs(used, made);
  open_templates_.pop_back();
  return made;
}

argo_step argo_flattener::add_work(const argo_map& used, const argo_scope& scope, const std::string& name, entry begin,
                                   role as, const v1::FanOut* items) {
  v1::PlanStepSpec step;
  argo_step made;
  if (is_work(used)) {
    if (used.is_set("daemon")) {
      findings_.leave_out(*used.find("daemon"), "daemon steps are not supported: start the service separately");
      return add_placeholder(used.where(), name, begin);
    }
    if (used.has("http")) {
      read_argo_request(used, scope, findings_, step);
    } else {
      const auto image = argo_map{used.require(used.has("script") ? "script" : "container")}.find("image");
      if (image) images_.push_back(*image);
      if (!read_argo_command(used, with_paths(used, scope), findings_, head_, step))
        return add_placeholder(used.where(), name, begin);
    }
    read_argo_settings(used, defaults_, scope, findings_, step);
    read_argo_locks(used, scope, true, findings_, *step.mutable_task()->mutable_limits());
    if (items != nullptr) {
      *step.mutable_task()->mutable_fan_out() = *items;
      step.mutable_task()->mutable_fan_out()->set_max_parallel(items_parallel_);
    }
    made.type = items != nullptr ? step_kind::array : step_kind::work;
  } else if (used.has("suspend")) {
    if (const auto locks = used.find("synchronization"))
      findings_.leave_out(*locks, "a suspend template cannot hold a lock");
    read_argo_suspend(used, scope, findings_, step);
    made.type = step.wait().is_approval() ? step_kind::approval : step_kind::idle;
  } else {
    const bool is_known =
        std::any_of(foreign_work.begin(), foreign_work.end(), [&](const char* key) { return used.has(key); });
    if (!is_known) findings_.add_mistake(used.where(), "must have one of container, script, steps, dag and suspend");
    return add_placeholder(used.where(), name, begin);
  }
  made.name = unused_name(name);
  made.ends = {made.name};
  made.is_optional = begin.is_optional;
  step.set_name(made.name);
  step.set_allow_failure(as.is_tolerated);
  if (is_work(used)) {
    read_files(used, scope, step, made);
    read_memoize(used, scope, step);
    step.mutable_task()->set_payload(with_argo_code(step.task().payload()));
    if (step.task().payload().contains("${{ raw(")) {
      findings_.add_notice(used.where(),
                           "values are pasted into this code, as in Argo, so its interpreter would run any code in "
                           "them; pass untrusted text through env");
    }
    wait_for_raw_artifacts(step, used.where(), begin);
  }
  add(std::move(step), begin, used.where());
  add_parameter_steps(used, scope, made);
  read_outputs(used, scope, made);
  return made;
}

/// In the place of what a plan cannot say.
argo_step argo_flattener::add_placeholder(const field& origin, const std::string& name, const entry& begin) {
  argo_step made = add_idle(origin, name, begin);
  made.type = step_kind::placeholder;
  return made;
}

/// Done at once, without a worker.
argo_step argo_flattener::add_idle(const field& origin, const std::string& name, const entry& begin) {
  argo_step made;
  made.type = step_kind::idle;
  made.name = unused_name(name);
  made.ends = {made.name};
  made.is_optional = begin.is_optional;
  v1::PlanStepSpec step;
  step.set_name(made.name);
  add(std::move(step), begin, origin);
  return made;
}

/// `onExit`, and the hook `exit`: run behind the step, also when that has failed.
std::vector<std::string> argo_flattener::add_hooks(const argo_map& call, const argo_scope& scope, const place& at,
                                                   const argo_step& done) {
  const std::string name = read_text(call.require("name"));
  std::vector<std::string> ends;
  if (const auto used = call.find("onExit")) ends = add_hook(*used, {}, scope, at.prefix + name, done);
  const auto hooks = call.find("hooks");
  if (!hooks) return ends;
  for (const auto& [event, where] : read_entries(*hooks)) {
    if (event != "exit") {
      findings_.leave_out(where, "only the hook 'exit' is supported");
      continue;
    }
    const argo_map hook{where};
    hook.check_keys({"template", "arguments"}, findings_);
    argo_step_map known = scope.steps == nullptr ? argo_step_map{} : *scope.steps;
    known[name] = done;
    argo_scope own = scope;
    own.steps = &known;
    if (const auto used = hook.find("template")) {
      const auto more = add_hook(*used, read_arguments(hook, own), scope, at.prefix + name, done);
      ends.insert(ends.end(), more.begin(), more.end());
    }
  }
  return ends;
}

std::vector<std::string> argo_flattener::add_hook(const field& name, const std::map<std::string, argo_text>& arguments,
                                                  const argo_scope& scope, const std::string& step,
                                                  const argo_step& done) {
  const auto found = templates_.find(read_text(name));
  if (found == templates_.end()) {
    findings_.add_mistake(name, "there is no template '" + name.node.text() + "'");
    return {};
  }
  continue_after_failure(done);
  const argo_map used{found->second};
  argo_scope inner{globals_};
  inner.is_at_end = scope.is_at_end;
  inner.inputs = read_inputs(used, arguments);
  const std::string state = "steps" + member_named(done.name) + ".state";
  const std::string has_run =
      done.type == step_kind::group ? one_holds(state + " == 'completed'", has_failed(done)) : state + " != 'skipped'";
  return add_template(used, inner, step + ".onExit", {done.ends, v1::STEP_TRIGGER_ENDED, has_run, true}, {}, nullptr)
      .ends;
}

void argo_flattener::tell_images() {
  constexpr std::size_t shown_max = 5;
  std::vector<std::string> names;
  for (const field& image : images_) {
    const std::string name = read_text(image);
    if (std::find(names.begin(), names.end(), name) == names.end()) names.push_back(name);
  }
  if (names.empty()) return;
  findings_.add_notice(images_.front(),
                       "images are ignored: commands run directly on the workers, which need the programs from " +
                           join_first(names, shown_max));
}

void argo_flattener::add(v1::PlanStepSpec spec, const entry& begin, const field& origin) {
  for (const std::string& need : begin.needs) spec.add_needs(need);
  // A plan must say that a step runs although one of its needs was skipped, or was an approval that may fail.
  const bool may_pass_need = spec.needs_size() > (has_tolerated_approval_ ? 0 : 1);
  const bool is_plain = begin.trigger == v1::STEP_TRIGGER_UNSPECIFIED;
  spec.set_trigger(is_plain && may_pass_need ? v1::STEP_TRIGGER_COMPLETED : begin.trigger);
  has_tolerated_approval_ = has_tolerated_approval_ || (spec.wait().is_approval() && spec.allow_failure());
  spec.set_condition(begin.condition);
  spec.set_is_finally(is_at_end_);
  steps_.push_back({std::move(spec), origin});
}

std::string argo_flattener::unused_name(const std::string& wanted) {
  std::string name = wanted;
  for (int number = 2; !names_.insert(name).second; ++number) name = wanted + "-" + std::to_string(number);
  return name;
}

}  // namespace hive::plan_files
