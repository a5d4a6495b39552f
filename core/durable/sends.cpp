#include "core/durable/sends.hpp"

#include <string>

#include "core/durable/records.hpp"
#include "core/journal/signals.hpp"
#include "core/state/task_at_work.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

std::optional<error> signal_child(const open_journal& journal, task_id child, const v1::JournalRecord::Send& send) {
  context& on = journal.on;
  const auto unsent = [child](const error& why) {
    return error{why.code, "the signal was not sent to " + to_string(child) + ": " + why.message, why.field};
  };
  if (const auto failure = check_signal_content(on, send.signal(), send.value())) return unsent(*failure);
  auto status = load_status(on, child);
  if (!status) return unsent({errc::not_found, "the task has ended and was purged", {}});
  if (const auto failure = check_signal_receiver(*status, send.signal(), send.value())) return unsent(*failure);
  const working_on receiver{on, child};
  v1::SignalTaskRequest request;
  request.set_name(send.signal());
  request.set_value(send.value());
  send_signal({on, child, *status}, request, to_string(journal.id));
  return std::nullopt;
}

}  // namespace

std::optional<error> check_send(const context& on, journal_id journal, const v1::JournalRecord::Send& send) {
  if (auto failure = check_journal_key(send.call(), "record.send.call.")) return failure;
  if (send.call().kind() != v1::JournalKey::KIND_CALL) return invalid("record.send.call.kind", "must be call");
  if (send.signal().empty() && !send.value().empty()) return invalid("record.send.signal", "is required with a value");
  const auto call = read_entry(on.tables, journal, send.call());
  if (!call)
    return invalid_field("record.send.call", describe_key(send.call()) + " is not in the journal: record it first");
  const auto child = send.signal().empty() ? std::nullopt : load_status(on, task_id{call->child_task_id()});
  return child ? check_journal_is_settled(*child) : std::nullopt;
}

void perform_send(const open_journal& journal, const v1::JournalRecord::Send& send, v1::JournalEntry& entry,
                  const v1::JournalEntry* before) {
  const task_id child{journal.require(send.call()).child_task_id()};
  std::optional<error> failure;
  if (!child.is_set()) {
    failure = error{errc::failed_precondition, "the child was never started", {}};
  } else if (!send.signal().empty()) {
    failure = signal_child(journal, child, send);
  }
  entry.set_tries(entry.tries() + 1);
  if (failure) {
    set_message(journal.on, entry, hive_text(failure->message, hive::to_string(failure->code)));
    return close_entry(journal, entry, v1::JournalEntry::OUTCOME_FAILED, before);
  }
  entry.set_value('"' + to_string(child) + '"');
  close_entry(journal, entry, v1::JournalEntry::OUTCOME_COMPLETED, before);
}

}  // namespace hive::core
