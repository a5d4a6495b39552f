#include "core/plan_validation/result_warnings.hpp"

#include <cstdint>
#include <utility>

#include "base/resources.hpp"
#include "core/expr/process_words.hpp"
#include "core/plan_validation/code_warnings.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/sharing_warnings.hpp"

namespace hive::core {
namespace {

constexpr std::size_t result_warnings_max = 10;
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

// NOLINTBEGIN(misc-no-recursion): the parsers bound the depth of a document
std::vector<std::string> find_result_warnings(const v1::PlanDocument& head, std::size_t step_count,
                                              const step_source& step_at) {
  std::vector<std::string> lines;
  const auto add_sub_plan = [&lines](const std::string& name, const v1::PlanDocument& document) {
    if (lines.size() > result_warnings_max) return;
    const std::string prefix = "sub-plan " + name + ": ";
    for (const std::string& line : find_gate_warnings(document)) lines.push_back(prefix + line);
    for (const std::string& line : find_result_warnings(document)) lines.push_back(prefix + line);
  };
  const expr::type_lookup types = types_of_names(head);
  bool has_cache = false;
  for (std::size_t i = 0; i < step_count && lines.size() <= result_warnings_max; ++i) {
    const v1::PlanStepSpec& step = step_at(i);
    has_cache = has_cache || step.task().has_cache();
    for (const auto& found :
         {find_code_warning(step, head, types), find_outputs_in_cwd(step.task()), find_memory_without_unit(step.task()),
          find_unreachable_step(step), find_shared_file(step, head)}) {
      if (found) lines.push_back("step " + step.name() + ": " + found->message);
    }
    if (step.sub_plan().has_document()) add_sub_plan(step.name(), step.sub_plan().document());
  }
  if (has_cache && !head.has_hermetic_cache()) {
    for (std::string& line : find_unkeyed_needs(step_count, step_at)) lines.push_back(std::move(line));
  }
  for (const v1::NamedPlan& named : head.sub_plans()) add_sub_plan(named.name(), named.document());
  if (lines.size() > result_warnings_max) {
    lines.resize(result_warnings_max);
    lines.emplace_back("further warnings are not shown");
  }
  return lines;
}

std::vector<std::string> find_result_warnings(const v1::PlanDocument& document) {
  return find_result_warnings(
      document, static_cast<std::size_t>(document.steps_size()),
      [&](std::size_t index) -> const v1::PlanStepSpec& { return document.steps(static_cast<int>(index)); });
}
// NOLINTEND(misc-no-recursion)

}  // namespace hive::core
