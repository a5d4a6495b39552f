#include "core/journal/failing_entries.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "core/listing/error_groups.hpp"
#include "core/listing/error_origin.hpp"
#include "core/tasks/parked_index.hpp"

namespace hive::core {

void note_failed_try(const open_journal& journal, const v1::JournalEntry& entry) {
  constexpr std::size_t text_bytes_max = 256;
  const stored_text message = message_of(entry);
  v1::PastAttempt& failed = *journal.status.mutable_failed_try();
  failed.set_attempt(journal.status.attempt());
  failed.set_ended_unix_ms(journal.on.now);
  failed.set_reason(v1::REASON_HANDLER_ERROR);
  set_text(failed, message.cut(text_bytes_max));
  failed.set_worker_version(journal.status.worker_version());
  // A message can name the run's own data, which would split one outage into many groups. So can a step's name, which
  // therefore counts only if the exception's origin does not tell the step.
  const std::string& traceback = entry.error().traceback();
  const std::string work =
      entry.error().type() + " " + (views::error_origin(traceback).empty() ? entry.key().name() : "");
  views::error_grouping{journal.on.tables}.mark_failed_try(journal.status, user_text(work), traceback);
}

void park_for_entry(const open_journal& journal, const v1::JournalEntry& entry) {
  context& on = journal.on;
  const bool is_new = !is_parked_for(journal.status, parking_status::CAUSE_STEP);
  parking_status& parking = begin_parking(on, journal.id, journal.status, parking_status::CAUSE_STEP);
  parking.set_count(entry.tries());
  set_message(parking, failure_of_entry(entry).cut(on.state.limits.reason_text_bytes_max));
  if (is_new || is_stalled_step(entry))
    emit_task(on, event_name::task_parked, journal.id, journal.status,
              {.message = message_of(parking), .due_unix_ms = is_stalled_step(entry) ? 0 : entry.due_unix_ms()});
}

std::vector<v1::JournalEntry> read_stalled_steps(const open_journal& journal, std::size_t count_max) {
  std::vector<v1::JournalEntry> steps;
  if (journal.status.journal().stalled_steps() == 0) return steps;
  scan_index(journal.on.tables, journal.name(), journal_part::due, key{}.u64(stalled_due_unix_ms),
             [&](std::string_view at, std::string_view) {
               if (v1::JournalEntry entry = journal.require(unpack_key(at.substr(8))); is_stalled_step(entry))
                 steps.push_back(std::move(entry));
               return steps.size() < count_max;
             });
  return steps;
}

bool resume_stalled_steps(const open_journal& journal) {
  const auto steps = read_stalled_steps(journal, std::max(journal.on.state.limits.sweep_steps_max, 1U));
  for (const v1::JournalEntry& step : steps) end_pause(journal, step);
  return !steps.empty();
}

}  // namespace hive::core
