#include "core/plan_validation/result_rules.hpp"

#include <cstdint>
#include <string>

#include "base/resources.hpp"
#include "core/expr/process_words.hpp"

namespace hive::core {
namespace {

/// Hardly any process fits in fewer bytes, and hardly any machine has more megabytes.
constexpr std::uint64_t plausible_memory_bytes_min = 4 << 20;

std::optional<error> find_tiny_memory(const label_pairs& amounts) {
  for (const v1::Label& asked : amounts) {
    if (asked.key() != "memory") continue;
    const auto bytes = smallest_term_without_unit(asked.value());
    if (!bytes || *bytes >= plausible_memory_bytes_min * whole_resource) continue;
    const std::string number = amount_text(*bytes);
    return error{errc::invalid_argument,
                 "memory " + number + " has no unit, so it means bytes; add one, as in " + number + "MiB",
                 "task.resources"};
  }
  return std::nullopt;
}

}  // namespace

std::optional<error> find_outputs_in_cwd(const v1::TaskSpec& task) {
  if (task.outputs().empty() || task.type() != "process") return std::nullopt;
  const auto payload = expr::read_process_payload(task.payload());
  if (!payload || expr::to_text(payload->member("cwd")).empty()) return std::nullopt;
  return error{errc::invalid_argument,
               "with 'cwd', an old file or another task's file can pass for an output; leave out 'cwd', so that the "
               "step runs in an empty folder",
               "task.outputs"};
}

std::optional<error> find_memory_without_unit(const v1::TaskSpec& task) {
  for (const v1::ResourceVariant& variant : task.resource_variants()) {
    if (auto found = find_tiny_memory(variant.resources())) return found;
  }
  return find_tiny_memory(task.resources());
}

std::optional<error> find_unreachable_step(const v1::PlanStepSpec& step) {
  if (step.trigger() != v1::STEP_TRIGGER_FAILED || !step.needs().empty()) return std::nullopt;
  const std::string remedy = step.is_finally() ? "use \"if: plan.state == 'failed'\"" : "list steps in 'needs'";
  return error{errc::invalid_argument,
               "'when: failed' checks the step's needs, but it has none, so it never runs; " + remedy, "trigger"};
}

}  // namespace hive::core
