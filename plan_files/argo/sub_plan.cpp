// A template of several steps, for items that are not known until the plan runs.
#include <algorithm>
#include <utility>

#include "base/plan_flags.hpp"
#include "core/expr/expression.hpp"
#include "plan_files/argo/flattener.hpp"
#include "plan_files/steps/rule_fields.hpp"

namespace hive::plan_files {
namespace {

/// Whether a text means the same in a sub-plan, which gets all parameters of the workflow.
bool names_only_parameters(const argo_text& text, const std::set<std::string>& parameters) {
  return std::all_of(text.begin(), text.end(), [&](const argo_piece& piece) {
    if (piece.type == argo_piece::kind::literal) return true;
    const auto parsed = expr::expression::parse(piece.text);
    if (!parsed) return false;
    const auto names = parsed->references();
    return std::all_of(names.begin(), names.end(), [&](const auto& name) {
      return name.size() >= 2 && name[0] == "params" && parameters.contains(name[1]);
    });
  });
}

}  // namespace

argo_step argo_flattener::add_sub_plan(const argo_map& used, const argo_scope& scope, const std::string& name,
                                       entry begin, role as, const v1::FanOut& items) {
  if (defaults_.spec.has("parallelism") || is_at_end_) {
    findings_.leave_out(
        used.where(), "cannot be repeated for computed items in an exit handler, or under the workflow's parallelism");
    return add_placeholder(used.where(), name, begin);
  }
  v1::PlanStepSpec step;
  v1::PlanDocument& child = *step.mutable_sub_plan()->mutable_document();
  child.set_name(head_.name());
  set_plan_flags(child);
  // Only a stated policy makes a failed item stop the other sub-plans.
  if (head_.failure_policy() == v1::FAILURE_POLICY_UNSPECIFIED) head_.set_failure_policy(v1::FAILURE_POLICY_FAIL_FAST);
  json arguments = json::object();
  const auto pass = [&](const std::string& parameter, const std::string& value) {
    child.add_parameters()->set_name(parameter);
    arguments[parameter] = "${{ " + value + " }}";
  };
  for (const std::string& parameter : globals_.parameters) pass(parameter, "params" + member_named(parameter));
  argo_globals globals = globals_;
  globals.is_in_sub_plan = true;
  argo_scope inner{globals};
  inner.step_name = scope.step_name;
  for (const auto& [input, value] : scope.inputs) {
    const bool is_shared = names_only_parameters(value, globals_.parameters);
    if (!is_shared) pass("inputs." + input, as_expression(value));
    inner.inputs[input] = is_shared ? value : expression("params" + member_named("inputs." + input));
  }

  const int passed = child.parameters_size();
  argo_flattener flattener{defaults_, globals, library_, child, findings_};
  flattener.templates_ = templates_;
  flattener.open_templates_ = open_templates_;
  flattener.other_steps_ = other_steps_ + steps_.size();
  flattener.add_group(used, inner, {}, {}, {});
  other_steps_ = flattener.other_steps_ + flattener.steps_.size() - steps_.size();
  images_.insert(images_.end(), flattener.images_.begin(), flattener.images_.end());
  for (made_step& one : flattener.steps_) {
    find_templates(one.spec);
    *child.add_steps() = std::move(one.spec);
  }
  // What the template takes from Secrets, ConfigMaps and outside stores is given to the outermost plan.
  for (int i = passed; i < child.parameters_size(); ++i) {
    const v1::PlanParameter& needed = child.parameters(i);
    const auto is_needed = [&](const v1::PlanParameter& one) { return one.name() == needed.name(); };
    if (std::none_of(head_.parameters().begin(), head_.parameters().end(), is_needed)) *head_.add_parameters() = needed;
    arguments[needed.name()] = "${{ params" + member_named(needed.name()) + " }}";
  }

  argo_step made;
  made.type = argo_step::kind::array;
  made.name = unused_name(name);
  made.ends = {made.name};
  made.is_optional = begin.is_optional;
  for (const field& item : listed_in(used, "outputs", "parameters"))
    made.missing_outputs[read_text(argo_map{item}.require("name"))] =
        "a repeated template of several steps has no outputs";
  step.set_name(made.name);
  step.set_allow_failure(as.is_tolerated);
  v1::TaskSpec& task = *step.mutable_task();
  task.set_payload(arguments.dump());
  task.mutable_retry()->set_max_attempts(1);
  *task.mutable_fan_out() = items;
  task.mutable_fan_out()->set_max_parallel(items_parallel_);
  wait_for_raw_artifacts(step, used.where(), begin);
  add(std::move(step), begin, used.where());
  return made;
}

}  // namespace hive::plan_files
