#include "apps/hivectl/journal/parked_runs.hpp"

#include "apps/hivectl/output/terminal_text.hpp"
#include "base/ids.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"
#include "core/records/journal_reader.hpp"

namespace hive::hivectl {
namespace {

std::string next_try_text(const v1::TaskStatus& status) {
  if (core::needs_operator(status)) return "needs an operator";
  if (status.reason() == v1::REASON_SUSPENDED) return "after backoff";
  if (status.reason() != v1::REASON_PARKED) return name_of(status.state());
  return short_time(status.due_unix_ms());
}

}  // namespace

std::string parking_text(const v1::TaskStatus& status) {
  if (!status.journal().has_parking()) return {};
  const v1::JournalStatus::Parking& parking = status.journal().parking();
  const std::string since = "since " + short_time(parking.since_unix_ms()) + ", ";
  const bool is_for_step = parking.cause() == v1::JournalStatus::Parking::CAUSE_STEP;
  if (core::needs_operator(status))
    return since + "needs an operator's retry or cancel" + (is_for_step ? ": " + parking.message() : "");
  const std::string text = since + plural(parking.count(), is_for_step ? "failure" : "bug") + " in a row";
  return status.reason() == v1::REASON_PARKED ? text : text + ": " + parking.message();
}

table parked_table(const google::protobuf::RepeatedPtrField<v1::Task>& tasks) {
  constexpr std::size_t bug_bytes_shown = 160;
  table rows{{"ID", "TYPE", "TITLE", "VERSION", "SINCE", "BUGS", "NEXT TRY", "ERROR"}, {}};
  for (const v1::Task& task : tasks) {
    const v1::TaskStatus& status = task.status();
    const v1::JournalStatus::Parking& parking = status.journal().parking();
    rows.rows.push_back({to_string(task_id{task.id()}), task.spec().type(),
                         task.step_name().empty() ? task.spec().title() : task.step_name(), status.run().version(),
                         short_time(parking.since_unix_ms()), std::to_string(parking.count()), next_try_text(status),
                         one_line(cut_utf8(parking.message(), bug_bytes_shown))});
  }
  return rows;
}

}  // namespace hive::hivectl
