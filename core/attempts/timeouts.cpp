#include "core/attempts/timeouts.hpp"

#include "core/attempts/repetition.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/sub_plan_task.hpp"

namespace hive::core {

void end_timed_out(context& on, task_id id, v1::TaskStatus& status, bool is_grace_over) {
  stored_text text = reason_text_of(status);
  if (is_grace_over) {
    text = hive_text(text.whole() + "; the worker did not stop it within the grace period", text.code().value_or(""));
  }
  if (status.timeout_reason() == v1::REASON_TOTAL_TIMEOUT) {
    finish_task(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT, text, is_grace_over});
    return;
  }
  const bool is_retryable = may_retry_out_of_time(on, id, status);
  fail_attempt(on, id, status, {v1::REASON_RUN_TIMEOUT, text, is_retryable, is_grace_over});
}

void end_overdue(context& on, task_id id, v1::TaskStatus& status, const stored_text& text, bool is_revoked) {
  if (status.is_plan_parent()) return cancel_plan_of_parent(on, id, v1::REASON_TOTAL_TIMEOUT, text);
  if (is_revoked && begin_undo(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT, text})) return;
  if (status.reason() == v1::REASON_SUB_PLAN) return stop_sub_plan(on, id, status, v1::REASON_TOTAL_TIMEOUT, text);
  if (is_revoked && stop_for_timeout(on, id, status, v1::REASON_TOTAL_TIMEOUT, text)) return;
  const ending how{v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT, text, is_revoked};
  if (status.is_array() && is_held(status.state())) return cancel_array(on, id, status, {how, /*is_canceling=*/true});
  finish_task(on, id, status, how);
}

void fail_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked) {
  const stored_text text = hive_text("the attempt ran longer than timeouts.run_ms");
  if (status.has_sub_plan()) return stop_sub_plan(on, id, status, v1::REASON_RUN_TIMEOUT, text);
  if (is_revoked && stop_for_timeout(on, id, status, v1::REASON_RUN_TIMEOUT, text)) return;
  const bool is_retryable = may_retry_out_of_time(on, id, status);
  fail_attempt(on, id, status, {v1::REASON_RUN_TIMEOUT, text, is_retryable, is_revoked});
}

void end_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked) {
  end_overdue(on, id, status, hive_text("the task did not finish within timeouts.total_ms"), is_revoked);
}

}  // namespace hive::core
