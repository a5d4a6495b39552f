#include "core/explain/explain_workflows.hpp"

#include <string>

#include "base/text.hpp"
#include "base/time_text.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/limit_table.hpp"

namespace hive::core {

void explain_parking(task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                     v1::ExplainTaskResponse& answer) {
  if (!status.journal().has_parking()) return;
  const v1::JournalStatus::Parking& parking = status.journal().parking();
  const std::string since = format_time(parking.since_unix_ms());
  if (parking.cause() == v1::JournalStatus::Parking::CAUSE_STEP) return;
  if (parking.cause() == v1::JournalStatus::Parking::CAUSE_ATTEMPTS) {
    answer.set_summary("Parked since " + since + ", and needs an operator: " + parking.message() + ".");
    answer.clear_details();
    answer.add_details("It has used up its attempts, and keeps its journal, children and timers.");
    answer.add_details("To continue it, run hivectl task retry " + to_string(id) + ".");
    if (!status.journal().has_stop())
      answer.add_details("To let it clean up and end, run hivectl task cancel " + to_string(id) + ".");
    return;
  }
  if (status.reason() != v1::REASON_PARKED) {
    answer.add_details("It has been parked since " + since + ", and is being retried. The bug: " + parking.message());
    return;
  }
  const std::int64_t due = status.due_unix_ms();
  answer.set_summary("Parked since " + since + " because of a bug; it will be retried at " + format_time(due) + " (" +
                     format_wait(due, now_unix_ms) + ").");
  answer.clear_details();
  answer.add_details("The bug: " + parking.message());
  answer.add_details("It has met a bug " + plural(parking.count(), "time") +
                     " in a row, and keeps its journal, children and timers.");
  answer.add_details("Deploy fixed code. To retry it at once, run hivectl task retry " + to_string(id) + ".");
  if (!status.run().version().empty()) {
    answer.add_details("It is pinned to version " + status.run().version() +
                       ", so a fix in another version reaches it only through hivectl task move " + to_string(id) +
                       " --to-version VERSION.");
  }
}

void explain_kept_units(const v1::TaskStatus& status, v1::ExplainTaskResponse& answer) {
  for (const v1::LimitUse& use : status.kept_units().limits()) {
    answer.add_details("It keeps " + plural(use.units(), "unit") + " of " +
                       describe_key(key_row(use.name(), use.key())) + " until it ends or restarts.");
  }
}

void explain_failing_work(task_id id, const v1::TaskStatus& status, v1::ExplainTaskResponse& answer) {
  if (const auto& parking = status.journal().parking(); parking.cause() == v1::JournalStatus::Parking::CAUSE_STEP) {
    const std::string since = format_time(parking.since_unix_ms());
    if (needs_operator(status) && status.reason() == v1::REASON_SUSPENDED) {
      answer.set_summary("Parked since " + since + ", and needs an operator: a step keeps timing out.");
      answer.add_details("The latest error: " + parking.message());
    } else {
      answer.add_details("It has been parked since " + since + ", until this step succeeds: " + parking.message());
    }
    answer.add_details((needs_operator(status) ? "Check whether the step had its effect. If it had none, run"
                                               : "To try the step at once, run") +
                       (" hivectl task retry " + to_string(id) + "."));
  }
  if (!status.has_lost_work()) return;
  const v1::LostWork& lost = status.lost_work();
  answer.add_details(
      (lost.reason() == v1::REASON_CLEANUP_FAILED ? "Its cleanup failed at " : "It dropped a message at ") +
      format_time(lost.time_unix_ms()) + ": " + lost.message());
}

}  // namespace hive::core
