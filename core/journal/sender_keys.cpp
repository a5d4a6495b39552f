#include "core/journal/sender_keys.hpp"

#include <algorithm>
#include <string>

#include "core/journal/asks.hpp"
#include "core/journal/signal_keys.hpp"
#include "core/state/row_budget.hpp"
#include "core/tables/scans.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

// Both are part of the rules.
/// Keys are checked on the hour, so that they share few timers.
constexpr std::int64_t sender_check_step_ms = 3'600'000;
constexpr std::uint64_t sender_check_bytes_max = 8ULL << 20;

key row_of_origin(std::uint64_t task, const v1::SignalOrigin& origin) {
  return sender_row(task, origin.unique_key(), origin.idempotency_key());
}

/// A key that has expired may belong to a newer signal.
std::optional<sender_record> find_sender_of(const context& on, journal_id journal, std::uint32_t count,
                                            const v1::JournalEntry& signal) {
  if (signal.origin().idempotency_key().empty()) return std::nullopt;
  auto sender = read_sender(on.tables, row_of_origin(journal.task, signal.origin()));
  const bool is_same = sender && sender->journal.task == journal.task &&
                       sender->journal.generation == journal.generation && sender->count == count &&
                       sender->name == signal.key().name();
  if (!is_same) return std::nullopt;
  return sender;
}

/// `number` tells the rows of one hour apart, and keeps them in the order in which they are written.
void check_sender_after(context& on, std::int64_t unix_ms, std::uint64_t number, std::string_view row) {
  const std::int64_t due = due_after(unix_ms - (unix_ms % sender_check_step_ms), sender_check_step_ms);
  on.tables.insert(table::sender_key, sender_prefix(sender_part::check).time(due).u64(number), row);
  if (!on.tables.get(table::timer, timer_key(due, timer_kind::sender_key_expiry, 0)))
    arm_timer(on, due, timer_kind::sender_key_expiry, 0);
}

/// Since when the signal has not been pending, as far as is known; 0 if it is. No rule notes the moment at which a task
/// takes or abandons a signal, but that cannot be later than the task's last change.
std::int64_t find_settled_time(const context& on, const sender_record& sender,
                               const std::optional<v1::TaskStatus>& status) {
  if (sender.has_reply()) return sender.settled_unix_ms;
  if (!status) return sender.settled_unix_ms != 0 ? sender.settled_unix_ms : on.now;
  if (is_sender_pending(on.tables, sender, *status)) return 0;
  const bool is_known = sender.settled_unix_ms != 0 && sender.retries == status->rerun().count();
  return is_known ? sender.settled_unix_ms : status->updated_unix_ms();
}

/// Forgets the key, or checks it again later. Returns the bytes that it has read.
std::uint64_t check_sender(context& on, std::uint64_t number, const std::string& row) {
  auto sender = read_sender(on.tables, row);
  if (!sender) throw broken_invariant{"the key of a signal's sender has no record"};
  const auto status = sender->has_reply() ? std::nullopt : load_status(on, task_id{sender->journal.task});
  const std::int64_t settled = find_settled_time(on, *sender, status);
  const std::int64_t due = purge_due(on, settled != 0 ? settled : on.now, sender_key_retention_ms);
  if (due <= on.now && release_ask(on, sender->journal.task, row)) {
    on.tables.erase(table::sender_key, row);
    return sender->reply.size();
  }
  if (settled != sender->settled_unix_ms) {
    sender->settled_unix_ms = settled;
    sender->retries = status ? status->rerun().count() : 0;
    on.tables.put(table::sender_key, row, sender->row());
  }
  check_sender_after(on, due > on.now ? due : due_after(on.now, sender_key_retention_ms), number, row);
  return sender->reply.size();
}

}  // namespace

std::optional<v1::Outcome> answer_repeated_sender(const context& on, const v1::SignalTaskRequest& command) {
  if (command.idempotency_key().empty()) return std::nullopt;
  const auto first =
      read_sender(on.tables, sender_row(command.task_id(), command.unique_key(), command.idempotency_key()));
  if (!first) return std::nullopt;
  if (first->name != command.name()) return refuse(key_of_other_signal(first->name));
  if (command.is_request() && first->state == sender_state::signaled) {
    return refuse(errc::already_exists,
                  "this key was used for a signal that gets no reply: give the request its own key", "idempotency_key");
  }
  const bool is_same_value = first->value_hash == hash_of_signal_value(command.value());
  if (command.is_request() && !is_same_value) {
    return refuse(errc::already_exists,
                  "this key was used for a request with another value: give each request its own key",
                  "idempotency_key");
  }
  const task_id id{first->journal.task};
  const v1::TaskStatus status = load_status(on, id).value_or(v1::TaskStatus{});
  v1::Outcome outcome = accept(id, status);
  outcome.set_count(first->count);
  outcome.set_is_replay(true);
  if (!is_same_value) outcome.set_warning(other_value_warning);
  if (status.journal().generation() == first->journal.generation)
    warn_if_never_taken(on, id, status, first->signal(), outcome);
  return outcome;
}

v1::SignalOrigin origin_of_signal(const open_journal& receiver, const v1::SignalTaskRequest& command) {
  const context& on = receiver.on;
  v1::SignalOrigin origin;
  origin.set_unique_key(command.unique_key());
  origin.set_idempotency_key(command.idempotency_key());
  origin.set_has_start(command.has_start());
  if (!command.is_request() || !command.idempotency_key().empty()) return origin;
  for (std::uint64_t number = on.state.meta.next_event;; ++number) {  // a client may have chosen the same text
    origin.set_idempotency_key("request-" + std::to_string(on.now) + "-" + std::to_string(number));
    if (!on.tables.get(table::sender_key, row_of_origin(receiver.id.value, origin))) return origin;
  }
}

void remember_sender(const open_journal& receiver, const v1::JournalEntry& signal) {
  if (signal.origin().idempotency_key().empty()) return;
  context& on = receiver.on;
  const sender_record sender{.state = signal.is_request() ? sender_state::asked : sender_state::signaled,
                             .journal = receiver.name(),
                             .count = signal.key().count(),
                             .value_hash = hash_of_signal_value(signal.value()),
                             .name = signal.key().name()};
  const key row = row_of_origin(receiver.id.value, signal.origin());
  on.tables.insert(table::sender_key, row, sender.row());
  // Each signal has an event, so no two get the same number.
  check_sender_after(on, due_after(on.now, sender_key_retention_ms), on.state.meta.next_event, row);
}

void move_sender(context& on, journal_id from, std::uint32_t count, journal_id to, const v1::JournalEntry& moved) {
  auto sender = find_sender_of(on, from, count, moved);
  if (!sender) return;
  sender->journal = to;
  sender->count = moved.key().count();
  if (!sender->has_reply()) sender->settled_unix_ms = 0;
  const key row = row_of_origin(from.task, moved.origin());
  on.tables.put(table::sender_key, row, sender->row());
  move_ask(on, row, from.task, to.task);
}

void answer_sender(const open_journal& journal, const v1::JournalEntry& request, sender_state outcome,
                   std::string_view reply) {
  auto sender = find_sender_of(journal.on, journal.name(), request.key().count(), request);
  if (!sender || sender->state != sender_state::asked) return;
  sender->state = outcome;
  sender->reply = reply;
  sender->settled_unix_ms = std::max<std::int64_t>(journal.on.now, 1);
  const key row = row_of_origin(journal.id.value, request.origin());
  journal.on.tables.put(table::sender_key, row, sender->row());
  pass_reply_to_ask(journal.on, journal.id, row);
}

bool is_request_answered(const open_journal& journal, const v1::JournalEntry& signal) {
  const auto sender = find_sender_of(journal.on, journal.name(), signal.key().count(), signal);
  return sender && sender->has_reply();
}

void expire_sender_keys(context& on) {
  const key prefix = sender_prefix(sender_part::check);
  std::uint64_t bytes = 0;
  for (bool is_first = true;; is_first = false) {
    const auto check = first_key(on.tables, table::sender_key, prefix);
    if (!check || !check->starts_with(prefix.view()) || static_cast<std::int64_t>(read_u64(*check, 1)) > on.now) return;
    if (!is_first && (is_budget_spent(on) || bytes >= sender_check_bytes_max))
      return arm_timer(on, on.now, timer_kind::sender_key_expiry, 0);
    const std::string row{on.tables.get(table::sender_key, *check).value()};
    on.tables.erase(table::sender_key, *check);
    bytes += check_sender(on, read_u64(*check, 9), row);
  }
}

}  // namespace hive::core
