#include "core/plan_validation/sub_plan_rules.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/expr/json.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/plan_validation/secret_rules.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t definition_template_bytes_max = 4096;
constexpr int plan_outputs_max = 32;

bool is_secret_parameter(const v1::PlanDocument& document, std::string_view name) {
  return std::any_of(document.parameters().begin(), document.parameters().end(),
                     [&](const v1::PlanParameter& one) { return one.is_secret() && one.name() == name; });
}

bool contains_template(const expr::value& value) { return expr::write_json(value).find("${{") != std::string::npos; }

std::optional<error> check_reference_to_plan(const v1::SubPlan& sub_plan) {
  const int kinds =
      (sub_plan.has_document() ? 1 : 0) + (sub_plan.name().empty() ? 0 : 1) + (sub_plan.definition().empty() ? 0 : 1);
  if (kinds != 1) return invalid("sub_plan", "needs exactly one of a document, a name or a definition");
  if (sub_plan.version() != 0 && sub_plan.definition().empty())
    return invalid("sub_plan.version", "applies only to a definition");
  const auto checked = check_text(sub_plan.definition(), definition_template_bytes_max, "sub_plan.definition");
  return checked ? std::nullopt : std::optional{checked.failure()};
}

/// Decides whether the value of one argument can be checked now.
result<bool> is_fixed_argument(const std::string& name, const expr::value& value, const v1::PlanDocument& caller,
                               const v1::PlanDocument& sub_plan) {
  const bool gives_secret = value.is_string() && is_secret_parameter(caller, parameter_of(value.as_string()));
  const bool takes_secret = is_secret_parameter(sub_plan, name);
  if (gives_secret && !takes_secret)
    return invalid_field("arguments." + name, "'" + name + "' gets a secret, so the sub-plan must declare it secret");
  if (takes_secret && !gives_secret && contains_template(value)) {
    return invalid_field("arguments." + name,
                         "'" + name + "' is a secret, so its value must be a secret parameter or a fixed reference");
  }
  return !contains_template(value);
}

}  // namespace

error sub_plans_too_deep(std::string field) {
  return invalid_field(std::move(field),
                       "sub-plans can be nested at most " + std::to_string(sub_plan_depth_max) + " deep");
}

std::optional<error> check_document_bounds(int count, std::uint64_t bytes) {
  if (count > sub_plan_documents_max) {
    return invalid_field("sub_plans",
                         "a plan can use at most " + std::to_string(sub_plan_documents_max) + " different sub-plans");
  }
  if (bytes <= sub_plan_bytes_max) return std::nullopt;
  return invalid_field("sub_plans", "the documents of all sub-plans together can have at most " +
                                        std::to_string(sub_plan_bytes_max) + " bytes");
}

std::optional<error> check_sub_plan_step(v1::PlanStepSpec& step) {
  if (auto wrong = check_reference_to_plan(step.sub_plan())) return wrong;
  v1::TaskSpec& task = *step.mutable_task();
  const bool has_other_type = !task.type().empty() && task.type() != sub_plan_type;
  if (has_other_type || !step.placement().type().empty())
    return invalid("task.type", "a step that runs a sub-plan cannot also run a task");
  if (step.has_wait() || step.ends_plan() != v1::PLAN_END_UNSPECIFIED)
    return invalid("sub_plan", "a step that waits or ends the plan cannot also run a sub-plan");
  const auto for_workers = [](const std::string& field) {
    return invalid(field, "does not apply to a step that runs a sub-plan; set it on the steps inside");
  };
  if (!task.required_capabilities().empty()) return for_workers("task.required_capabilities");
  for (const requirement_map& map : requirement_maps) {
    if (!(task.*map.read)().empty()) return for_workers(std::string{"task."} + map.field);
  }
  if (!task.resource_variants().empty()) return for_workers("task.resources");
  if (!step.placement().same_worker_as().empty()) return for_workers("placement.same_worker_as");
  if (task.timeouts().queue_ms() != 0) return for_workers("task.timeouts.queue_ms");
  if (!task.input_files().empty()) return invalid("task.input_files", "a sub-plan gets files as parameters");
  if (!task.outputs().empty()) return invalid("task.outputs", "a sub-plan declares its outputs in its own document");
  if (task.has_cache()) return for_workers("task.cache");
  task.set_type(sub_plan_type);
  // The steps inside have retried already, so the usual default would multiply their attempts.
  if (task.retry().max_attempts() == 0) task.mutable_retry()->set_max_attempts(1);
  return std::nullopt;
}

std::optional<error> check_plan_outputs(const v1::PlanDocument& document, const core_limits& limits) {
  if (document.outputs_size() > plan_outputs_max)
    return invalid("outputs", "at most " + std::to_string(plan_outputs_max) + " are allowed");
  std::set<std::string_view> names;
  for (const v1::Label& output : document.outputs()) {
    if (auto named = check_name(output.key(), limits.name_bytes_max, "outputs"); !named) return named.failure();
    if (!names.insert(output.key()).second) return invalid("outputs", in_quotes(output.key()) + " is listed twice");
    if (output.value().empty()) return invalid("outputs", in_quotes(output.key()) + " needs an expression");
  }
  return std::nullopt;
}

v1::PlanDocument without_required_parameters(v1::PlanDocument document) {
  for (v1::PlanParameter& parameter : *document.mutable_parameters()) parameter.set_is_required(false);
  return document;
}

std::optional<error> check_sub_plan_arguments(const std::string& payload, const v1::PlanDocument& caller,
                                              const v1::PlanDocument& sub_plan, const core_limits& limits) {
  expr::budget cost;
  const auto given = expr::read_json(payload.empty() ? "{}" : payload, cost);
  if (!given) return invalid("arguments", "are not JSON: " + given.failure().message);
  if (given->is_string() && contains_template(*given)) {
    const bool has_secret = std::any_of(sub_plan.parameters().begin(), sub_plan.parameters().end(),
                                        [](const v1::PlanParameter& one) { return one.is_secret(); });
    if (!has_secret) return std::nullopt;
    return invalid("arguments", "must be written out one by one, because the sub-plan has a secret parameter");
  }
  if (!given->is_map()) return invalid("arguments", "must be an object with a value for each parameter");
  v1::PlanDocument fixed;
  *fixed.mutable_parameters() = sub_plan.parameters();
  expr::map values;
  for (const auto& [name, value] : given->as_map()) {
    const result<bool> is_fixed = is_fixed_argument(name, value, caller, sub_plan);
    if (!is_fixed) return is_fixed.failure();
    auto& parameters = *fixed.mutable_parameters();
    const auto declared = std::find_if(parameters.begin(), parameters.end(),
                                       [&wanted = name](const v1::PlanParameter& one) { return one.name() == wanted; });
    if (*is_fixed || declared == parameters.end()) {
      values[name] = value;
    } else {
      declared->set_is_required(false);
    }
  }
  fixed.set_arguments(expr::write_json(expr::value{std::move(values)}));
  const auto resolved = resolve_arguments(fixed, limits);
  return resolved ? std::nullopt : std::optional{resolved.failure()};
}

}  // namespace hive::core
