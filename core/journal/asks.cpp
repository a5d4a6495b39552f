#include "core/journal/asks.hpp"

#include <optional>
#include <string>

#include "core/records/ask_rows.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/state/task_state.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

struct found_asker {
  task_id id;
  v1::TaskStatus status;
  std::optional<v1::JournalEntry> ask;  // not set after a retry has removed it
};

/// Nothing if a client has sent the request, or if the asker has restarted or was purged.
std::optional<found_asker> find_asker(const context& on, std::string_view request) {
  const auto row = on.tables.get(table::ask, asker_row(request));
  if (!row) return std::nullopt;
  const journal_id journal{read_u64(*row, 0), read_u32(*row, 8)};
  auto status = load_status(on, task_id{journal.task});
  if (!status || status->journal().generation() != journal.generation) return std::nullopt;
  auto ask = read_entry(on.tables, journal, unpack_key(row->substr(journal_prefix_bytes)));
  if (ask && request_row_of(*ask).view() != request) ask.reset();
  return found_asker{task_id{journal.task}, *std::move(status), std::move(ask)};
}

stored_text why_unanswered(const context& on, const sender_record& sent) {
  const task_id id{sent.journal.task};
  const auto status = load_status(on, id);
  std::string what = "was purged";
  if (status)
    what = status->journal().generation() == sent.journal.generation ? "is " + to_string(status->state())
                                                                     : "has restarted";
  return hive_text(to_string(id) + " " + what + ", and has not replied", "unanswered");
}

void close_ask(const open_journal& journal, v1::JournalEntry& ask, const sender_record& sent,
               const v1::JournalEntry* before) {
  const context& on = journal.on;
  if (!sent.has_reply()) return fail_delivery(journal, ask, "Unanswered", why_unanswered(on, sent), before);
  if (sent.state != sender_state::replied)
    return fail_delivery(journal, ask, "Rejected", user_text(sent.reply), before);
  if (const auto full = check_journal_room(journal.status, 0, sent.reply.size()))
    return fail_delivery(journal, ask, "Unanswered", hive_text(*full), before);
  ask.set_value(sent.reply);
  close_entry(journal, ask, v1::JournalEntry::OUTCOME_COMPLETED, before);
}

/// [stores] the asker.
void settle_ask(context& on, std::string_view request, const sender_record& sent) {
  on.tables.erase(table::ask, waiting_asks_prefix(sent.journal.task).bytes(request));
  auto asker = find_asker(on, request);
  if (!asker || !asker->ask || is_closed(*asker->ask)) return;
  const working_on waiting{on, asker->id};
  v1::JournalEntry ask = *asker->ask;
  close_ask({on, asker->id, asker->status}, ask, sent, &*asker->ask);
  store_status(on, asker->id, asker->status);
}

}  // namespace

void open_ask(const open_journal& journal, v1::JournalEntry& ask, const v1::JournalEntry* before) {
  table_transaction& tables = journal.on.tables;
  const key request = request_row_of(ask);
  const sender_record sent = read_sender(tables, request).value();
  tables.put(table::ask, asker_row(request), entry_row(journal.name(), ask.key()));
  if (!is_reply_expected(tables, sent)) return close_ask(journal, ask, sent, before);
  tables.put(table::ask, waiting_asks_prefix(sent.journal.task).bytes(request), {});
  write_entry(journal, ask, before);
  emit_recorded(journal, ask);
}

void fail_delivery(const open_journal& journal, v1::JournalEntry& entry, const char* type, const stored_text& why,
                   const v1::JournalEntry* before) {
  entry.mutable_error()->set_type(type);
  set_message(journal.on, entry, why);
  close_entry(journal, entry, v1::JournalEntry::OUTCOME_FAILED, before);
}

void pass_reply_to_ask(context& on, task_id receiver, std::string_view request) {
  const auto asker = on.tables.get(table::ask, asker_row(request));
  if (!asker) return;
  // An asker that has taken over its receiver's key has inherited its own request. The caller holds its status.
  if (read_u64(*asker, 0) == receiver.value) return arm_timer(on, on.now, timer_kind::ask_check, receiver.value);
  settle_ask(on, request, read_sender(on.tables, request).value());
}

void move_ask(context& on, std::string_view request, std::uint64_t from, std::uint64_t to) {
  if (from == to || !on.tables.get(table::ask, waiting_asks_prefix(from).bytes(request))) return;
  on.tables.erase(table::ask, waiting_asks_prefix(from).bytes(request));
  on.tables.put(table::ask, waiting_asks_prefix(to).bytes(request), {});
}

bool release_ask(context& on, std::uint64_t receiver, std::string_view request) {
  if (!on.tables.get(table::ask, asker_row(request))) return true;
  const auto asker = find_asker(on, request);
  if (asker && (!asker->ask || asker->ask->outcome() != v1::JournalEntry::OUTCOME_COMPLETED)) return false;
  on.tables.erase(table::ask, asker_row(request));
  on.tables.erase(table::ask, waiting_asks_prefix(receiver).bytes(request));
  return true;
}

void settle_asks_to(context& on, task_id receiver) {
  for (const std::string& row : keys_with_prefix(on.tables, table::ask, waiting_asks_prefix(receiver.value))) {
    const std::string request = row.substr(waiting_asks_prefix_bytes);
    const sender_record sent = read_sender(on.tables, request).value();
    if (is_reply_expected(on.tables, sent)) continue;
    settle_ask(on, request, sent);
    if (is_budget_spent(on)) return arm_timer(on, on.now, timer_kind::ask_check, receiver.value);
  }
}

}  // namespace hive::core
