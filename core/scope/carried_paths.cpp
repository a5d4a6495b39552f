#include "core/scope/carried_paths.hpp"

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/plan_documents/document_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/carried_inputs.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/scope/fingerprints.hpp"

namespace hive::core {
namespace {

constexpr std::size_t earlier_tasks_max = 200;
constexpr std::size_t family_tasks_max = 20'000;  // only their statuses are read
constexpr std::size_t list_bytes_max = 1U << 20U;

/// The tasks that a search has to visit, in the order of their discovery.
struct task_search {
  const table_reader& tables;
  std::size_t tasks_max = 0;
  std::vector<std::uint64_t> ids = {};
  std::set<std::uint64_t> seen = {};
  bool is_cut_short = false;

  void add(std::uint64_t first, std::uint64_t count = 1) {
    is_cut_short = is_cut_short || ids.size() + count > tasks_max;
    if (is_cut_short) return;
    for (std::uint64_t id = first; id < first + count; ++id) {
      if (seen.insert(id).second) ids.push_back(id);
    }
  }

  /// Adds the needs of a task, and those of the steps above it. For an item, its earlier item replaces an array.
  void add_needs(std::uint64_t id) {
    while (const auto status = views::read_status(tables, id)) {
      const v1::PlanSpec plan = views::read_plan(tables, status->plan_id()).value_or(v1::PlanSpec{});
      const v1::Array row = views::is_item(*status) ? read_array(tables, status->array_id()) : v1::Array{};
      const auto step_at = [&](std::uint32_t index) {
        return views::read_step(tables, status->plan_id(), index).value_or(v1::PlanStep{});
      };
      const v1::PlanStep step = step_at(status->step_index());
      for (const std::uint32_t need : step.needs()) {
        const std::string name = step_at(need).name();
        const auto item =
            takes_items_of(row, name) ? read_earlier_task(tables, task_id{id}, *status, name) : std::nullopt;
        add(item ? item->id.value : plan.first_step_task_id() + need);
      }
      id = plan.parent_step_id();
    }
  }

  void add_members(const v1::TaskStatus& status) {
    if (status.is_array()) {
      if (status.array_id() != 0) add(status.array_id(), read_array(tables, status.array_id()).count());
    } else if (const auto inner = views::read_plan(tables, status.sub_plan().plan_id())) {
      add(inner->first_step_task_id(), inner->step_count());
    }
  }
};

input_list direct_inputs(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status) {
  const auto spec = views::read_spec_without_payload(tables, id);
  if (status.is_array() || (spec && spec->content_type() == input_list_type)) return {};
  return inputs_of_stored_task(tables, task_id{id}, status);
}

/// The list of the direct inputs of all tasks whose results can reach `task`. Not set if a limit is exceeded.
std::optional<std::string> inputs_of_earlier_tasks(const table_reader& tables, std::uint64_t task) {
  task_search search{tables, earlier_tasks_max};
  search.add_needs(task);
  std::set<std::string> listed;
  std::string text;
  for (std::size_t i = 0; i < search.ids.size() && !search.is_cut_short; ++i) {
    const std::uint64_t id = search.ids[i];
    const v1::TaskStatus status = views::read_status(tables, id).value_or(v1::TaskStatus{});
    if (status.lineage().inputs().carried().empty() && status.lineage().inputs().carried_in_items().empty()) continue;
    for (const external_input& input : direct_inputs(tables, id, status)) {
      if (listed.insert(input.location).second) text += write_input_list({input});
    }
    if (text.size() > list_bytes_max) return std::nullopt;
    search.add_needs(id);
    search.add_members(status);
  }
  return search.is_cut_short ? std::nullopt : std::optional{std::move(text)};
}

/// The list of all inputs of an outermost plan and of its sub-plans. Not set if a limit is exceeded.
std::optional<std::string> inputs_of_family(const table_reader& tables, std::uint64_t root) {
  task_search search{tables, family_tasks_max};
  const bool has_sub_plans = tables.value_bytes(table::plan_document, document_key(root, 1, 0)).has_value();
  std::string text;
  const auto visit = [&](std::uint64_t id) {
    const auto plan = views::read_plan(tables, id);
    if (!plan) return;
    if (has_taken_fingerprints(*plan, views::read_plan_status(tables, id).value_or(v1::PlanStatus{})))
      text += views::read_spec(tables, plan->first_step_task_id()).value_or(v1::TaskSpec{}).payload();
    if (has_sub_plans) search.add(plan->first_step_task_id(), plan->step_count());
  };
  visit(root);
  for (std::size_t i = 0; i < search.ids.size() && !search.is_cut_short && text.size() <= list_bytes_max; ++i) {
    const v1::TaskStatus status = views::read_status(tables, search.ids[i]).value_or(v1::TaskStatus{});
    if (!status.is_array()) {
      if (status.has_sub_plan()) visit(status.sub_plan().plan_id());
    } else if (views::read_step(tables, status.plan_id(), status.step_index()).value_or(v1::PlanStep{}).sub_plan() !=
               0) {
      search.add_members(status);
    }
  }
  return search.is_cut_short || text.size() > list_bytes_max ? std::nullopt : std::optional{std::move(text)};
}

}  // namespace

bool add_carried_paths(const table_reader& tables, std::uint64_t task, input_list& inputs) {
  const v1::TaskStatus own = views::read_status(tables, task).value_or(v1::TaskStatus{});
  const auto plan = views::read_plan(tables, own.plan_id());
  if (!plan) return true;
  if (received_inputs(tables, task_id{task}, own, /*gets_results=*/true).empty()) return true;
  auto text = inputs_of_earlier_tasks(tables, task);
  if (!text) text = inputs_of_family(tables, root_of(own.plan_id(), *plan));
  if (!text) return false;
  std::set<std::string> listed;
  for (const external_input& input : inputs) listed.insert(input.location);
  for (external_input& input : read_input_list(*text)) {
    input.is_carried = true;
    if (!is_url(input.location) && listed.insert(input.location).second) inputs.push_back(std::move(input));
  }
  return true;
}

}  // namespace hive::core
