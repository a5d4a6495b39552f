#include "core/tasks/stopping.hpp"

#include <algorithm>

#include "core/tasks/waiting_undo.hpp"

namespace hive::core {

void revoke(context& on, task_id id, const v1::TaskStatus& status, v1::Reason reason) {
  if (status.worker_id() == 0) return;
  on.out.revocations.push_back({worker_id{status.worker_id()}, id, attempt{status.attempt()}, reason});
}

void limit_grace(context& on, task_id id, v1::TaskStatus& status, std::int64_t grace_ms) {
  if (grace_ms <= 0) {
    const std::int64_t least_ms = find_run_with_undo(on, status).is_set() ? grace_before_undo_ms : 0;
    grace_ms = std::max(on.state.limits.cancel_grace_ms, least_ms);
  }
  const std::int64_t due = due_after(on.now, grace_ms);
  if (is_stopping(status) && status.due_unix_ms() <= due) return;
  status.set_due_unix_ms(due);
  arm_timer(on, due, timer_kind::cancel_grace, id.value);
}

bool stop_for_timeout(context& on, task_id id, v1::TaskStatus& status, v1::Reason timeout, const stored_text& text) {
  if (!is_held(status.state()) || status.worker_id() == 0) return false;
  limit_grace(on, id, status, 0);
  // The total timeout replaces the run timeout, because it rules out a retry.
  if (!status.cancel_requested() && status.timeout_reason() != v1::REASON_TOTAL_TIMEOUT &&
      status.timeout_reason() != timeout) {
    status.set_timeout_reason(timeout);
    status.set_reason(v1::REASON_TIMED_OUT);
    set_reason_text(status, text);
    revoke(on, id, status, timeout);
    emit_task(on, event_name::task_timed_out, id, status, {.message = text, .due_unix_ms = status.due_unix_ms()});
  }
  store_status(on, id, status);
  return true;
}

ending ending_of_undo(const v1::TaskStatus& status) {
  const v1::JournalStatus::Stop& stop = status.journal().stop();
  return {stop.state(), stop.reason(), {stop.text(), stop.has_text_wording() ? &stop.text_wording() : nullptr}};
}

run_limit run_limit_of(const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  run_limit limit;
  const v1::Timeouts& timeouts = spec.timeouts();
  if (timeouts.run_ms() > 0) limit.due_unix_ms = due_after(status.leased_unix_ms(), timeouts.run_ms());
  // The node tells a function of its total timeout, so that it can undo its work.
  if (is_active_function(status)) return limit;
  // Unset: a step that runs before the start of its plan has come to it.
  if (timeouts.total_ms() <= 0 || status.total_since_unix_ms() == 0) return limit;
  const std::int64_t total_due = due_after(status.total_since_unix_ms(), timeouts.total_ms());
  if (total_due <= limit.due_unix_ms) limit = {total_due, true};
  return limit;
}

void arm_run_timeout(context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  const std::int64_t run_ms = spec.timeouts().run_ms();
  if (run_ms > 0) arm_timer(on, due_after(status.leased_unix_ms(), run_ms), timer_kind::run_timeout, id.value);
}

}  // namespace hive::core
