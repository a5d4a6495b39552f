#include "core/explain/explain_families.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "core/records/family_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/ancestor_stops.hpp"
#include "core/scope/array_rows.hpp"

namespace hive::core::views {
namespace {

/// The tier at which the task waits if its family is throttled; nullopt if it is not about to create work.
std::optional<std::uint32_t> waiting_tier(const table_reader& tables, const v1::TaskStatus& status,
                                          std::uint32_t depth) {
  if (status.reason() == v1::REASON_SUB_PLAN && status.sub_plan().attempt() != status.attempt())
    return task_tier(depth);
  const bool is_held_array = status.reason() == v1::REASON_ITEMS && read_array(tables, status.array_id()).is_held_up();
  return is_held_array || status.reason() == v1::REASON_THROTTLED ? std::optional{array_tier(depth)} : std::nullopt;
}

void explain_throttling(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                        v1::ExplainTaskResponse& answer) {
  const v1::FamilyPlace place = find_family_place(tables, id.value, status);
  const auto tier = waiting_tier(tables, status, place.depth());
  if (!tier) return;
  const v1::FamilyLoad load = read_family_load(tables, place.root_task_id()).value_or(v1::FamilyLoad{});
  if (!is_throttled(load, *tier) && status.reason() != v1::REASON_THROTTLED) return;
  if (status.reason() == v1::REASON_THROTTLED) answer.clear_details();  // it has no due time
  answer.set_summary("Throttled: " + std::to_string(pending_from(load, *tier + 1)) +
                     " tasks are waiting to start below " + to_string(task_id{place.root_task_id()}) +
                     ", and this one would create more.");
  answer.add_details("It goes on when fewer than " + std::to_string(family_pending_max) +
                     " are waiting, and slowly until then. Add workers for the waiting tasks, or cancel the "
                     "outermost task.");
}

}  // namespace

void explain_holders_above(const table_reader& tables, const v1::TaskStatus& status,
                           const std::vector<std::uint64_t>& holders, v1::ExplainTaskResponse& answer) {
  for (std::optional<v1::TaskStatus> at = status; at && !at->parent().is_detached();) {
    const std::uint64_t above = task_above(tables, *at);
    if (std::find(holders.begin(), holders.end(), above) != holders.end()) {
      return answer.add_details("The holder " + to_string(task_id{above}) +
                                " is an ancestor of this task, and may be waiting for it. If no other holder frees "
                                "units, raise the limit or cancel one of the holders.");
    }
    at = read_status(tables, above);
  }
}

void explain_family(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                    v1::ExplainTaskResponse& answer) {
  if (status.reason() == v1::REASON_PARENT_CANCELING) {
    answer.set_summary("Not started, because a task or plan above it is being canceled.");
    return answer.clear_details();
  }
  const bool may_be_held = status.reason() == v1::REASON_PLAN_PAUSED || status.state() == v1::TASK_STATE_QUEUED ||
                           status.reason() == v1::REASON_SUB_PLAN || status.reason() == v1::REASON_ITEMS;
  const auto plan = may_be_held ? read_plan_status(tables, status.plan_id()) : std::nullopt;
  const ancestor_stop stop = plan ? stop_above_plan(tables, status.plan_id(), *plan) : ancestor_stop::none;
  if (stop == ancestor_stop::none) {
    if (!plan || plan->state() != v1::PLAN_STATE_PAUSED) explain_throttling(tables, id, status, answer);
    return;
  }
  const std::string why =
      stop == ancestor_stop::pause ? "a plan above its plan is paused." : "a task or plan above its plan is stopping.";
  if (status.reason() == v1::REASON_PLAN_PAUSED) {
    answer.set_summary("Ready to run, but " + why);
    answer.clear_details();
  } else {
    answer.add_details("No ordinary step or item starts, because " + why);
  }
}

}  // namespace hive::core::views
