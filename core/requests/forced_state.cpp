#include "core/requests/forced_state.hpp"

#include <string>
#include <utility>

#include "core/admission/admission.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/uniqueness.hpp"

namespace hive::core {
namespace {

std::optional<error> check_force(const context& on, task_id id, const v1::TaskStatus& status, v1::TaskState to) {
  const auto refusal = [](std::string why) { return error{errc::failed_precondition, std::move(why), "force"}; };
  const bool is_queued = status.state() == v1::TASK_STATE_QUEUED;
  if (status.is_plan_parent()) return refusal("the task is the parent of a plan and ends with its plan");
  if (status.is_array()) return refusal("the task is an array and ends with its items");
  if (status.has_sub_plan()) return refusal("the step runs a sub-plan and ends with it");
  if (status.has_delayed_message()) return refusal("the task is a delayed message: cancel, move or retry it instead");
  if ((status.plan_id() != 0 || is_item(status)) && !is_queued && !is_held(status.state())) {
    return refusal("the task is " + to_string(status.state()) +
                   ": the state of a step or item can be forced only while it is queued, leased or running");
  }
  if (is_final(to)) return std::nullopt;
  if (status.state() == v1::TASK_STATE_BLOCKED && !is_suspended(status)) {
    return refusal("the task waits for another one that has the same unique key or schedule");
  }
  if (to != v1::TASK_STATE_RUNNING) return std::nullopt;
  // Only a queued task has a signature that knows whether its limits have room.
  if (status.has_limits() && !is_queued) return refusal("the task uses limits: set it to queued first");
  if (auto full = check_room(on, id, status)) return full;
  return status.plan_id() != 0 ? check_step_may_start(on, status) : std::nullopt;
}

}  // namespace

std::optional<error> force_state(context& on, task_id id, v1::TaskStatus& status, const v1::UpdateTaskStatus& update) {
  const v1::TaskState from = status.state();
  const v1::TaskState to = update.state();
  if (auto failure = check_force(on, id, status, to)) return failure;
  if (from == v1::TASK_STATE_QUEUED && to == v1::TASK_STATE_RUNNING) return std::nullopt;
  if (is_final(from) && !is_final(to)) {
    if (auto taken = retake_unique_key(on, id, status)) return taken;
  }
  if (!is_final(to) && (is_final(from) || is_timed_out(status))) begin_anew(on, id, status);
  if (is_final(from)) keep_last_attempt(on, status);
  // Blocked can be reached from every state that is not held, and leads to every other.
  if (!is_held(from) && from != v1::TASK_STATE_BLOCKED) {
    transition(on, id, status, v1::TASK_STATE_BLOCKED, v1::REASON_UPDATED_BY_CLIENT);
  }
  if (from == v1::TASK_STATE_LEASED && to == v1::TASK_STATE_COMPLETED) start_task(on, id, status);
  put_result(on, id, status, update.result(), update.result_content_type());
  const stored_text text = user_text(update.message());
  if (is_final(to)) {
    finish_task(on, id, status, {to, v1::REASON_UPDATED_BY_CLIENT, text, /*is_revoked=*/true});
    return std::nullopt;
  }
  if (from == v1::TASK_STATE_COMPLETED && !status.has_journal()) set_seed(status, on.seed);  // it has dropped its own
  if (is_final(from) && status.has_journal()) reopen_journal(on, id, status, from);
  revoke(on, id, status, v1::REASON_UPDATED_BY_CLIENT);
  status.clear_not_before_unix_ms();
  status.set_workers_lost(0);
  status.set_returns(0);
  requeue_task(on, id, status, v1::REASON_UPDATED_BY_CLIENT, text);
  return std::nullopt;
}

}  // namespace hive::core
