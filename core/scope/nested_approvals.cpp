#include "core/scope/nested_approvals.hpp"

#include <string>
#include <utility>

#include "core/records/record_reader.hpp"
#include "core/scope/earlier_items.hpp"

namespace hive::core {
namespace {

constexpr int reuses_followed_max = 100;

/// The task of the earlier plan that a task of the rerun repeats.
struct repeated_task {
  task_id id;
  v1::TaskStatus status;
  std::string keeper;  // who has asked to keep its approvals
};

/// A reused task has only a copy of its result. The sub-plan belongs to the task that ran it.
std::uint64_t original_sub_plan(const table_reader& tables, v1::TaskStatus status) {
  for (int count = 0; count < reuses_followed_max && status.reused_task_id() != 0; ++count)
    status = views::read_status(tables, status.reused_task_id()).value_or(v1::TaskStatus{});
  return status.sub_plan().plan_id();
}

task_id step_with_name(const table_reader& tables, std::uint64_t plan, const std::string& name) {
  const auto spec = views::read_plan(tables, plan);
  const auto index = tables.get(table::plan_step_name, key{}.u64(plan).bytes(name));
  return spec && index ? task_id{spec->first_step_task_id() + read_u32(*index, 0)} : task_id{};
}

// NOLINTNEXTLINE(misc-no-recursion): sub-plans have a bounded depth
std::optional<repeated_task> find_repeated_task(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  const auto plan = views::read_plan(tables, status.plan_id());
  const auto step = views::read_step(tables, status.plan_id(), status.step_index());
  if (!plan || !step || step->has_repeat()) return std::nullopt;  // one answer must not approve every round
  std::uint64_t earlier_plan = plan->rerun_of_plan_id();
  std::string keeper = step->early_answer().text();
  if (const task_id above{plan->parent_step_id()}; above.is_set()) {
    const auto caller = views::read_status(tables, above.value);
    auto outer = caller ? find_repeated_task(tables, above, *caller) : std::nullopt;
    if (!outer) return std::nullopt;
    earlier_plan = original_sub_plan(tables, std::move(outer->status));
    keeper = std::move(outer->keeper);
  } else if (!keeps_nested_approvals(*step)) {
    return std::nullopt;
  }
  // A plan that is being purged has lost some of its rows.
  const auto progress = views::read_plan_status(tables, earlier_plan);
  if (!progress || !views::is_visible_plan(*progress)) return std::nullopt;
  task_id found = step_with_name(tables, earlier_plan, step->name());
  auto earlier = views::read_status(tables, found.value);
  if (!earlier || earlier->is_array() != views::is_item(status)) return std::nullopt;
  if (earlier->is_array()) {
    const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
    const auto item = find_earlier_item(tables, status.array_id(), index, *earlier);
    found = item ? *item : task_id{};
    earlier = views::read_status(tables, found.value);
  }
  if (!earlier) return std::nullopt;
  return repeated_task{found, *std::move(earlier), std::move(keeper)};
}

}  // namespace

std::optional<v1::StepAnswer> kept_answer(const table_reader& tables, task_id earlier, std::string_view caller) {
  const auto given = views::read_record<v1::TaskResult>(tables, table::task_result, key{}.u64(earlier.value));
  if (!given) return std::nullopt;
  v1::StepAnswer answer;
  answer.set_is_approved(true);
  answer.set_result(given->payload());
  answer.set_text("approval of " + hive::to_string(earlier) + " kept" +
                  (caller.empty() ? "" : " by " + std::string{caller}));
  return answer;
}

std::optional<v1::StepAnswer> find_nested_answer(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  const auto earlier = find_repeated_task(tables, id, status);
  if (!earlier || earlier->status.state() != v1::TASK_STATE_COMPLETED) return std::nullopt;
  const auto step = views::read_step(tables, earlier->status.plan_id(), earlier->status.step_index());
  return step && step->wait().is_approval() ? kept_answer(tables, earlier->id, earlier->keeper) : std::nullopt;
}

}  // namespace hive::core
