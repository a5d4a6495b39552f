#include "core/attempts/parking.hpp"

#include <algorithm>
#include <vector>

#include "core/journal/failing_entries.hpp"
#include "core/journal/journal.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/listing/error_groups.hpp"
#include "core/records/journal_use.hpp"
#include "core/state/attempt_end.hpp"
#include "core/state/row_budget.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/parked_index.hpp"
#include "core/tasks/task_hooks.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

// Part of the rules.
constexpr std::int64_t parked_pause_ms_min = 1'000;
constexpr std::int64_t parked_pause_ms_max = 600'000;

std::int64_t parked_pause_ms(std::uint32_t count) {
  constexpr std::uint32_t doublings_max = 20;
  return std::min(parked_pause_ms_max, parked_pause_ms_min << std::min(count - 1, doublings_max));
}

/// Whether only a timer keeps the task from its queue.
bool is_between_attempts(const v1::TaskStatus& status) {
  const v1::Reason reason = status.reason();
  return status.state() == v1::TASK_STATE_SCHEDULED &&
         (reason == v1::REASON_PARKED || reason == v1::REASON_RETRY_BACKOFF || reason == v1::REASON_NOT_BEFORE ||
          reason == v1::REASON_LEASE_RETURNED);
}

void pause_for_bug(context& on, task_id id, v1::TaskStatus& status, const std::string& message) {
  transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_PARKED, user_text(message));
  views::error_grouping{on.tables}.mark_past_attempt(status);
  v1::JournalStatus::Parking& parking = begin_parking(on, id, status, parking_status::CAUSE_UNSPECIFIED);
  parking.set_count(parking.count() + 1);
  parking.set_message(status.reason_text());
  status.mutable_journal()->set_is_active(true);  // so that a cancel lets it clean up
  // It has paid for its start. Otherwise a bad deployment would use up the rates that healthy tasks share with it.
  status.mutable_journal()->set_is_waking(true);
  status.set_due_unix_ms(due_after(on.now, parked_pause_ms(parking.count())));
  arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
  emit_task(on, event_name::task_parked, id, status,
            {.message = reason_text_of(status), .due_unix_ms = status.due_unix_ms(), .wait_ms = status.ran_ms()});
  mark_attempt_end(on, status);
  store_status(on, id, status);
  admit_task(on, id, status);
}

std::vector<v1::JournalKey> read_next_due(const context& on, journal_id journal) {
  std::vector<v1::JournalKey> due;
  scan_index(on.tables, journal, journal_part::due, {}, [&](std::string_view at, std::string_view) {
    due.push_back(unpack_key(at.substr(8)));
    return due.size() < on.state.limits.sweep_steps_max;
  });
  return due;
}

/// [stores] Makes the next tries of the steps due now. False if there was none among the next due entries.
bool hurry_failing_steps(const open_journal& journal) {
  std::vector<v1::JournalKey> due = read_next_due(journal.on, journal.name());
  std::erase_if(due, [&](const v1::JournalKey& one) { return !is_tried_by_worker(journal.require(one)); });
  for (const v1::JournalKey& step : due) end_pause(journal, journal.require(step));
  if (!due.empty()) store_status(journal.on, journal.id, journal.status);
  return !due.empty();
}

/// Ends the backoff of the children that keep the run parked. Those beyond one sweep keep theirs. False if none waited.
bool hurry_failing_children(const open_journal& journal) {
  context& on = journal.on;
  if (journal.status.journal().failing_steps() == 0) return false;
  std::vector<task_id> children;
  on.tables.scan(table::child, child_row(journal.id.value, 1), [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) != journal.id.value) return false;
    children.push_back(task_id{read_u64(at, 8)});
    return children.size() < on.state.limits.sweep_steps_max;
  });
  bool has_hurried = false;
  for (const task_id id : children) {
    v1::TaskStatus child = load_status(on, id).value();
    if (!is_persistent_child(child) || child.reason() != v1::REASON_RETRY_BACKOFF) continue;
    make_ready(on, id, child, v1::REASON_RETRIED_BY_CLIENT);
    has_hurried = true;
    if (is_budget_spent(on)) break;
  }
  return has_hurried;
}

}  // namespace

bool park_task(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report) {
  if (is_stopping(status)) return false;
  const bool is_rejected = reject_signal(on, id, status, report.journal());
  if (!is_rejected && !has_used_journal(on.tables, id.value, status)) return false;
  status.set_workers_lost(0);
  status.set_returns(0);
  if (is_rejected) {
    status.mutable_journal()->set_is_waking(true);
    requeue_task(on, id, status, v1::REASON_RESUMED, user_text(report.parked().message()));
  } else {
    pause_for_bug(on, id, status, report.parked().message());
  }
  return true;
}

bool park_attempt(context& on, task_id id, v1::TaskStatus& status, const std::string& message) {
  v1::TaskReport report;
  report.mutable_parked()->set_message(message);
  return park_task(on, id, status, report);
}

v1::TaskReport::Failed failure_of(const v1::JournalParking& parked) {
  v1::TaskReport::Failed failed;
  failed.set_message(parked.message());
  failed.set_is_retryable(parked.is_retryable());
  if (parked.has_error()) *failed.mutable_error() = parked.error();
  return failed;
}

bool has_step_in_backoff(const context& on, task_id id, const v1::TaskStatus& status) {
  return std::ranges::any_of(read_next_due(on, journal_of(id.value, status)),
                             [](const v1::JournalKey& one) { return one.kind() == v1::JournalKey::KIND_STEP; });
}

v1::Outcome retry_parked(context& on, task_id id, v1::TaskStatus& status) {
  const bool is_pausing = is_between_attempts(status);
  if (is_pausing) {
    status.clear_not_before_unix_ms();
    make_ready(on, id, status, v1::REASON_RETRIED_BY_CLIENT);
  }
  bool has_hurried = is_suspended(status) && hurry_failing_steps({on, id, status});
  if (resume_stalled_steps({on, id, status})) {  // also while another branch runs
    store_status(on, id, status);
    has_hurried = true;
  }
  has_hurried = hurry_failing_children({on, id, status}) || has_hurried;
  v1::Outcome outcome = accept(id, status);
  outcome.set_is_replay(!is_pausing && !has_hurried);
  return outcome;
}

}  // namespace hive::core
