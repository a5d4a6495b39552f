#include "core/tasks/lost_work.hpp"

#include "core/state/retention.hpp"
#include "core/state/task_state.hpp"

namespace hive::core {

void note_lost_work(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text) {
  constexpr std::size_t message_bytes_max = 1024;
  const bool is_first = !status.has_lost_work();
  v1::LostWork& lost = *status.mutable_lost_work();
  if (is_first) {
    on.tables.put(table::lost_work, key{}.u64(id.value), {});
    arm_timer(on, due_after(on.now, retention_of(on, id, status)), timer_kind::journal_purge, id.value);
  }
  const stored_text message = text.cut(message_bytes_max);
  lost.set_count(lost.count() + 1);
  // A dropped signal must not hide a failed cleanup.
  if (reason == v1::REASON_CLEANUP_FAILED || lost.reason() != v1::REASON_CLEANUP_FAILED) {
    lost.set_reason(reason);
    lost.set_time_unix_ms(on.now);
    set_message(lost, message);
  }
  emit_task(on,
            reason == v1::REASON_CLEANUP_FAILED ? event_name::task_cleanup_failed : event_name::task_message_dropped,
            id, status, {.message = message});
}

void forget_lost_work(context& on, task_id id, v1::TaskStatus& status, std::uint32_t count) {
  if (count == 0) return;
  if (v1::LostWork& lost = *status.mutable_lost_work(); lost.count() > count) {
    lost.set_count(lost.count() - count);
    set_message(lost, hive_text("an earlier cleanup or signal has failed for good; see the task's events", "earlier"));
    return;
  }
  on.tables.erase(table::lost_work, key{}.u64(id.value));
  status.clear_lost_work();
}

void expire_lost_work(context& on, task_id id) {
  if (!on.tables.get(table::lost_work, key{}.u64(id.value))) return;
  v1::TaskStatus status = load_status(on, id).value();
  const std::int64_t due = purge_due(on, status.lost_work().time_unix_ms(), retention_of(on, id, status));
  if (due > on.now) return arm_timer(on, due, timer_kind::journal_purge, id.value);
  forget_lost_work(on, id, status, status.lost_work().count());
  store_status(on, id, status);
}

}  // namespace hive::core
