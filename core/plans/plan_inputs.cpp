#include <algorithm>
#include <string>

#include "base/cache_variables.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/scope/item_lister.hpp"
#include "core/scope/item_records.hpp"
#include "core/state/plan_record.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t input_bytes_max = 256 << 10;  // of the results together
constexpr std::uint32_t items_max_along = 100;        // of an array
constexpr int inputs_max = 10'000;                    // entries; the rest is counted in inputs_omitted

/// An array has no result of its own, but a line for each of its items. Returns their bytes.
std::uint64_t add_items(const context& on, std::uint64_t array, v1::StepInput& input, std::uint64_t bytes_max) {
  input.set_is_array(true);
  // Only what is read in a moment comes with the assignment: the worker asks for the rest.
  item_records records{on.tables, array};
  std::string lines;
  expr::budget cost;
  const bool is_small = records.count() <= items_max_along;
  if (!is_small || records.append_lines(0, bytes_max, lines, cost) < records.count() || lines.size() > bytes_max) {
    input.set_is_truncated(true);
    return 0;
  }
  input.mutable_result()->set_content_type("text/plain");
  input.mutable_result()->set_payload(std::move(lines));
  return input.result().payload().size();
}

/// Whether these are the inputs of a step with these needs.
bool fits(const v1::TaskAssignment& other, const v1::PlanStep& step, std::uint64_t id_of_first) {
  const auto& inputs = other.inputs();
  const auto count = static_cast<std::uint32_t>(inputs.size()) + other.inputs_omitted();
  return count == static_cast<std::uint32_t>(step.needs_size()) &&
         std::equal(inputs.begin(), inputs.end(), step.needs().begin(),
                    [&](const v1::StepInput& one, std::uint32_t need) { return one.task_id() == id_of_first + need; });
}

}  // namespace

void fill_step_inputs(const context& on, task_id id, const v1::TaskStatus& status, v1::TaskAssignment& assignment,
                      const v1::TaskAssignment* before) {
  const plan_id plan{status.plan_id()};
  v1::PlanStep step = require_plan_step(on, plan, status.step_index());
  withhold_lister(on.tables, status, step);
  const auto& withheld = status.cache().withheld_variables();
  *assignment.mutable_withheld_variables() = withheld;
  if (std::find(withheld.begin(), withheld.end(), cache_variable::inputs_dir) != withheld.end()) step.clear_needs();
  assignment.set_step_name(step.name());
  const std::uint64_t id_of_first = id.value - status.step_index();
  if (before != nullptr && fits(*before, step, id_of_first)) {
    *assignment.mutable_inputs() = before->inputs();
    assignment.set_inputs_omitted(before->inputs_omitted());
    return;
  }
  std::uint64_t bytes = 0;
  const int count = std::min(step.needs_size(), inputs_max);
  for (int i = 0; i < count; ++i) {
    const task_id need{id_of_first + step.needs(i)};
    v1::StepInput& input = *assignment.add_inputs();
    input.set_task_id(need.value);
    input.set_step_name(require_plan_step(on, plan, step.needs(i)).name());
    const auto ended = load_status(on, need);
    if (ended && ended->is_array() && ended->array_id() != 0)
      bytes += add_items(on, ended->array_id(), input, input_bytes_max - std::min(bytes, input_bytes_max));
    // An array's own result has only its gathered files.
    auto needed = ended && ended->has_result() && !input.is_array() ? load_result(on, need) : std::nullopt;
    if (!needed) continue;
    bytes += needed->payload().size();
    if (bytes > input_bytes_max) {
      bytes -= needed->payload().size();  // a smaller one behind it may still fit
      needed->clear_payload();
      input.set_is_truncated(true);
    }
    *input.mutable_result() = std::move(*needed);
  }
  assignment.set_inputs_omitted(static_cast<std::uint32_t>(step.needs_size() - count));
}

}  // namespace hive::core
