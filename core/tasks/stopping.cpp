#include "core/tasks/stopping.hpp"

#include "core/steps/repetition.hpp"

namespace hive::core {

void revoke(context& on, task_id id, const v1::TaskStatus& status, v1::Reason reason) {
  if (status.worker_id() == 0) return;
  on.out.revocations.push_back({worker_id{status.worker_id()}, id, attempt{status.attempt()}, reason});
}

void limit_grace(context& on, task_id id, v1::TaskStatus& status, std::int64_t grace_ms) {
  const std::int64_t due = due_after(on.now, grace_ms > 0 ? grace_ms : on.state.limits.cancel_grace_ms);
  if (is_stopping(status) && status.due_unix_ms() <= due) return;
  status.set_due_unix_ms(due);
  arm_timer(on, due, timer_kind::cancel_grace, id.value);
}

bool stop_for_timeout(context& on, task_id id, v1::TaskStatus& status, v1::Reason timeout, const stored_text& text) {
  if (!on.has_level_20() || !is_held(status.state()) || status.worker_id() == 0) return false;
  limit_grace(on, id, status, 0);
  // The total timeout replaces the run timeout, because it rules out a retry.
  if (!status.cancel_requested() && status.timeout_reason() != v1::REASON_TOTAL_TIMEOUT &&
      status.timeout_reason() != timeout) {
    status.set_timeout_reason(timeout);
    status.set_reason(v1::REASON_TIMED_OUT);
    set_reason_text(status, text);
    revoke(on, id, status, timeout);
    emit_task(on, "task.timed_out", id, status, {.message = text, .due_unix_ms = status.due_unix_ms()});
  }
  store_status(on, id, status);
  return true;
}

void end_timed_out(context& on, task_id id, v1::TaskStatus& status, bool is_grace_over) {
  stored_text text = reason_text_of(status);
  if (is_grace_over) {
    text =
        hive_text(on, text.whole() + "; the worker did not stop it within the grace period", text.code().value_or(""));
  }
  if (status.timeout_reason() == v1::REASON_TOTAL_TIMEOUT) {
    finish_task(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT, text, is_grace_over});
    return;
  }
  const bool is_retryable = may_retry_out_of_time(on, id, status);
  fail_attempt(on, id, status, {v1::REASON_RUN_TIMEOUT, text, is_retryable, is_grace_over});
}

}  // namespace hive::core
