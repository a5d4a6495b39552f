#include "core/rerun/input_readers.hpp"

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "core/expr/json.hpp"
#include "core/plan_validation/fingerprint_step.hpp"
#include "core/records/record_reader.hpp"
#include "core/rerun/step_changes.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/scope/nested_work.hpp"

namespace hive::core {
namespace {

std::vector<bool> find_steps_with_input(const plan_draft& next,
                                        const std::function<bool(const std::string&)>& has_input) {
  std::vector<bool> is_reader(next.steps.size());
  std::set<std::string> parameters;
  if (const expr::value values = expr::read_json_or_null(next.begin.document().arguments()); values.is_map()) {
    for (const auto& [name, value] : values.as_map()) {
      if (has_input(expr::write_json(value))) parameters.insert("params." + name);
    }
  }
  const v1::PlanDocuments& documents = next.begin.documents();
  const auto names_input = [&](const v1::PlannedStep& one) {
    const auto number = static_cast<int>(one.step().sub_plan());
    return has_input(one.task().SerializeAsString()) ||
           (number != 0 && has_input(documents.plans(number - 1).head().SerializeAsString()));
  };
  step_search written{documents, names_input};
  for (std::size_t i = 0; i < next.steps.size(); ++i)
    is_reader[i] = written.finds_in(next.steps[i]) || names_any_value(next.steps[i].task(), parameters);
  return is_reader;
}

}  // namespace

result<void> renew_fingerprint_step(const table_reader& tables, const stored_plan& earlier, plan_draft& next,
                                    const core_limits& limits) {
  // A sub-plan can get inputs through parameters that do not say so.
  const v1::PlanDocuments& documents = next.begin.documents();
  input_list inherited;
  if (earlier.spec.parent_step_id() != 0 || std::ranges::none_of(documents.head().parameters(), has_external_values))
    inherited = known_inputs{tables, earlier.status}.find_in(next.begin.document().arguments());
  auto added = add_fingerprint_step(documents, limits, next.steps, std::move(inherited));
  next.begin.set_step_count(static_cast<std::uint32_t>(next.steps.size()));
  return added;
}

std::vector<bool> find_input_readers(const table_reader& tables, const stored_plan& earlier, const plan_draft& next) {
  const known_inputs known{tables, earlier.status};
  if (known.empty()) return std::vector<bool>(next.steps.size());
  return find_steps_with_input(next, [&known](const std::string& text) { return !known.find_in(text).empty(); });
}

std::vector<bool> find_new_input_readers(const table_reader& tables, const stored_plan& earlier,
                                         const plan_draft& next) {
  input_list inputs;
  if (const v1::PlannedStep& first = next.steps.front(); first.step().takes_fingerprints()) {
    inputs = inputs_in_arguments(next.begin.documents().head(), next.begin.document().arguments());
    for (external_input& written : read_input_list(first.task().payload())) inputs.push_back(std::move(written));
  }
  const known_inputs known{tables, earlier.status};
  std::erase_if(inputs, [&known](const external_input& one) { return known.at(one.location) != nullptr; });
  if (inputs.empty()) return std::vector<bool>(next.steps.size());
  sort_inputs(inputs);
  const input_index added{std::move(inputs)};
  return find_steps_with_input(next, [&added](const std::string& text) {
    input_list found;
    added.find_in(text, found);
    return !found.empty();
  });
}

bool has_inner_fingerprints(const table_reader& tables, task_id step) {
  return has_task_within(tables, step, [&tables](task_id, const v1::TaskStatus& status) {
    if (status.step_index() != 0 || status.attempt() == 0) return false;
    const auto plan = views::read_plan_status(tables, status.plan_id());
    return plan && plan->fingerprints().has_step();
  });
}

}  // namespace hive::core
