#include "core/tasks/sub_plan_task.hpp"

#include "core/admission/family_load.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {

void open_sub_plan(context& on, task_id id, v1::TaskStatus& status) {
  status.set_has_limits(false);  // the sub-plan holds them
  transition(on, id, status, v1::TASK_STATE_RUNNING, v1::REASON_SUB_PLAN);
  status.set_attempt(status.attempt() + 1);
  status.set_queued_unix_ms(on.now);
  status.set_leased_unix_ms(on.now);
  status.set_started_unix_ms(on.now);
  status.clear_ran_ms();
  on.tables.put(table::sub_plan, running_key(status, id), {});
  count_sub_plan_start(on, id, status, true);
  look_again(on, id.value);
}

void stop_sub_plan(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text) {
  look_again(on, id.value);
  // The first reason stands, unless it would allow another attempt or an internal error follows it.
  const v1::Reason earlier = status.sub_plan().stop_reason();
  const bool stands = earlier != v1::REASON_UNSPECIFIED && earlier != v1::REASON_RUN_TIMEOUT;
  if (earlier == reason || (stands && reason != v1::REASON_INTERNAL_ERROR)) return;
  status.mutable_sub_plan()->set_stop_reason(reason);
  set_reason_text(status, text.cut(on.state.limits.reason_text_bytes_max));
  store_status(on, id, status);
  emit_task(on, is_timeout(reason) ? event_name::task_timed_out : event_name::task_cancel_requested, id, status,
            {.message = reason_text_of(status)});
}

void drop_sub_plan(context& on, v1::TaskStatus& status) {
  if (status.sub_plan().plan_id() == 0) return;
  look_again(on, status.sub_plan().plan_id());
  status.mutable_sub_plan()->Clear();
}

}  // namespace hive::core
