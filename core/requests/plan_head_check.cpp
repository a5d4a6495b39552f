#include "core/requests/plan_head_check.hpp"

#include <cstdint>
#include <string>

#include "base/argument_limits.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

std::optional<error> check_plan_head(const v1::BeginPlan& command, const core_limits& limits) {
  const v1::PlanDocument& document = command.document();
  if (!document.name().empty()) {
    if (auto named = check_name(document.name(), limits.name_bytes_max, "document.name"); !named)
      return named.failure();
  }
  if (!v1::FailurePolicy_IsValid(document.failure_policy())) {
    return invalid("document.failure_policy", "unknown value");
  }
  if (auto checked = check_duration(document.deadline_ms(), "document.deadline_ms"); !checked) return checked.failure();
  if (auto checked = check_duration(document.finally_timeout_ms(), "document.finally_timeout_ms"); !checked)
    return checked.failure();
  const bool has_own_limit = are_large_arguments(document.arguments().size());
  if (has_own_limit && document.arguments().size() > plan_arguments_bytes_max)
    return invalid("document.arguments", "is longer than " + std::to_string(plan_arguments_bytes_max) + " bytes");
  if (document.result().size() > limits.payload_bytes_max ||
      (!has_own_limit && document.arguments().size() > limits.payload_bytes_max)) {
    return invalid("document.arguments", "is longer than " + std::to_string(limits.payload_bytes_max) + " bytes");
  }
  if (document.steps_size() != 0) return invalid("document.steps", "send the steps separately from the document");
  if (command.step_count() == 0 || command.step_count() > limits.plan_steps_max) {
    return out_of_range("step_count", command.step_count(), 1, limits.plan_steps_max);
  }
  const std::uint64_t edges_possible = std::uint64_t{command.step_count()} * (command.step_count() - 1) / 2;
  if (command.edge_count() > limits.plan_edges_max || command.edge_count() > edges_possible) {
    return invalid("edge_count", "is " + std::to_string(command.edge_count()) + ", more than " +
                                     std::to_string(command.step_count()) + " steps may have");
  }
  if (!command.idempotency_key().empty()) {
    auto named = check_name(command.idempotency_key(), limits.name_bytes_max, "idempotency_key");
    if (!named) return named.failure();
  }
  return std::nullopt;
}

}  // namespace hive::core
