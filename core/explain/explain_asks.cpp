#include "core/explain/explain_asks.hpp"

#include <deque>
#include <map>
#include <vector>

#include "core/records/ask_rows.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// The receivers and children that a suspended task awaits.
std::vector<task_id> awaited_tasks(const table_reader& tables, task_id id, int& entries_left) {
  std::vector<task_id> found;
  const auto status = views::read_status(tables, id.value);
  if (!status || status->reason() != v1::REASON_SUSPENDED) return found;
  const journal_id journal = journal_of(id.value, *status);
  scan_index(tables, journal, journal_part::open, key{}.u8(v1::JournalKey::KIND_CALL),
             [&](std::string_view at, std::string_view mark) {
               if (open_mark::of(mark).attempt == status->attempt()) {
                 const v1::JournalEntry entry = require_entry(tables, journal, unpack_key(at));
                 if (entry.key().kind() == v1::JournalKey::KIND_ASK) found.push_back(asked_task(tables, entry));
                 if (has_live_child(entry)) found.push_back(task_id{entry.child_task_id()});
               }
               return --entries_left > 0;
             });
  return found;
}

}  // namespace

task_id asked_task(const table_reader& tables, const v1::JournalEntry& ask) {
  const auto request = read_sender(tables, request_row_of(ask));
  return task_id{request ? request->journal.task : ask.receiver_task_id()};
}

std::string find_wait_cycle(const table_reader& tables, task_id id) {
  int entries_left = 10'000;
  std::map<std::uint64_t, task_id> awaited_by;
  for (std::deque<task_id> next{id}; !next.empty() && entries_left > 0 && !awaited_by.contains(id.value);
       next.pop_front()) {
    for (const task_id other : awaited_tasks(tables, next.front(), entries_left)) {
      if (awaited_by.emplace(other.value, next.front()).second) next.push_back(other);
    }
  }
  if (!awaited_by.contains(id.value)) return {};
  std::string path = to_string(id);
  for (task_id at = awaited_by.at(id.value); at != id; at = awaited_by.at(at.value))
    path.insert(0, to_string(at) + " -> ");
  return to_string(id) + " -> " + path;
}

void explain_delayed_message(const v1::TaskStatus& status, v1::ExplainTaskResponse& answer) {
  if (!status.has_delayed_message()) return;
  const v1::DelayedMessage& message = status.delayed_message();
  const std::string receiver = message.unique_key().empty() ? to_string(task_id{message.receiver_task_id()})
                                                            : "the key " + in_quotes(message.unique_key());
  answer.add_details("It stands for the delayed signal " + in_quotes(message.name()) + " from " +
                     to_string(task_id{message.sender_task_id()}) + " to " + receiver + ", and needs no worker.");
}

}  // namespace hive::core
