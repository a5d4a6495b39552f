#include "core/journal/signal_keys.hpp"

#include <algorithm>
#include <string_view>

#include "core/records/signal_key_rows.hpp"
#include "core/state/row_budget.hpp"
#include "core/tables/content_hash.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Keys expire on the hour, so that a task that restarts often needs few timers.
constexpr std::int64_t key_expiry_step_ms = 3'600'000;

/// Where level 20 stores a key: under the next generation, so that it outlives one restart.
key level_20_key_row(journal_id journal, std::uint32_t generations_ahead, std::string_view name) {
  return index_prefix({journal.task, journal.generation + generations_ahead}, journal_part::signal_key).bytes(name);
}

std::optional<std::uint32_t> find_level_20_count(const open_journal& journal, const std::string& idempotency_key) {
  for (const std::uint32_t ahead : {1U, 0U}) {
    const auto row =
        journal.on.tables.get(table::journal_index, level_20_key_row(journal.name(), ahead, idempotency_key));
    if (row) return read_u32(*row, 0);
  }
  return std::nullopt;
}

v1::Outcome replay_signal(const open_journal& journal, std::uint32_t count) {
  v1::Outcome outcome = accept(journal.id, journal.status);
  outcome.set_count(count);
  outcome.set_is_replay(true);
  return outcome;
}

std::optional<signal_key_age> oldest_signal_key(const context& on, task_id id) {
  const key prefix = signal_key_prefix(id.value, signal_key_part::age);
  std::optional<signal_key_age> oldest;
  on.tables.scan(table::signal_key, prefix, [&](std::string_view at, std::string_view) {
    if (at.starts_with(prefix.view())) oldest = signal_key_age::of(at);
    return false;
  });
  return oldest;
}

void set_signal_key_total(context& on, task_id id, std::uint32_t total) {
  const key row = signal_key_prefix(id.value, signal_key_part::total);
  if (total == 0) {
    on.tables.erase(table::signal_key, row);
  } else {
    on.tables.put(table::signal_key, row, key{}.u32(total));
  }
}

void forget_signal_key(context& on, task_id id, const signal_key_age& old) {
  on.tables.erase(table::signal_key, old.row(id.value));
  on.tables.erase(table::signal_key, sent_signal_row(id.value, old.idempotency_key));
  set_signal_key_total(on, id, one_less(count_signal_keys(on.tables, id.value)));
}

std::int64_t expiry_of(const context& on, const signal_key_age& age) {
  const std::int64_t due = purge_due(on, age.sent_unix_ms, signal_key_retention_ms);
  return due_after(due - due % key_expiry_step_ms, key_expiry_step_ms);
}

}  // namespace

std::uint64_t hash_of_signal_value(const std::string& value) {
  content_hash hash;
  hash.add(value.empty() ? std::string_view{"null"} : std::string_view{value});
  return hash.value();
}

error key_of_other_signal(const std::string& name) {
  return {errc::already_exists,
          "this key was used for the signal " + in_quotes(name) + ": give each signal its own key", "idempotency_key"};
}

void warn_if_never_taken(const context& on, task_id id, const v1::TaskStatus& status, const v1::JournalKey& signal,
                         v1::Outcome& outcome) {
  if (!is_final(status.state()) ||
      !on.tables.get(table::journal_index, index_row(journal_of(id.value, status), journal_part::untaken, signal)))
    return;
  const bool can_retry = status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED;
  outcome.set_warning("the idempotency key is known, so nothing was sent, but task " + to_string(id) + " is " +
                      to_string(status.state()) + " and has not taken this signal" +
                      (can_retry ? "; continue the task with hivectl task retry" : ""));
}

std::optional<v1::Outcome> answer_repeated_signal(const open_journal& journal, const v1::SignalTaskRequest& command) {
  const std::string& idempotency_key = command.idempotency_key();
  if (idempotency_key.empty()) return std::nullopt;
  if (const auto count = find_level_20_count(journal, idempotency_key)) return replay_signal(journal, *count);
  const auto row = journal.on.tables.get(table::signal_key, sent_signal_row(journal.id.value, idempotency_key));
  if (!row) return std::nullopt;
  const sent_signal first = sent_signal::of(*row);
  if (first.name != command.name()) return refuse(key_of_other_signal(first.name));
  v1::Outcome outcome = replay_signal(journal, first.count);
  if (first.value_hash != hash_of_signal_value(command.value())) outcome.set_warning(other_value_warning);
  // After a restart, the count may be that of another signal.
  const auto stored = is_final(journal.status.state())
                          ? journal.find(make_journal_key(v1::JournalKey::KIND_SIGNAL, first.name, first.count))
                          : std::nullopt;
  if (stored && hash_of_signal_value(stored->value()) == first.value_hash)
    warn_if_never_taken(journal.on, journal.id, journal.status, stored->key(), outcome);
  return outcome;
}

void remember_signal_key(const open_journal& journal, const v1::SignalTaskRequest& command, std::uint32_t count) {
  context& on = journal.on;
  const std::string& idempotency_key = command.idempotency_key();
  if (idempotency_key.empty()) return;
  const std::uint64_t task = journal.id.value;
  if (count_signal_keys(on.tables, task) >= signal_keys_max)
    forget_signal_key(on, journal.id, oldest_signal_key(on, journal.id).value());
  on.tables.put(table::signal_key, sent_signal_row(task, idempotency_key),
                sent_signal{count, hash_of_signal_value(command.value()), command.name()}.row());
  on.tables.put(table::signal_key, signal_key_age{journal.name().generation, on.now, idempotency_key}.row(task), {});
  set_signal_key_total(on, journal.id, count_signal_keys(on.tables, task) + 1);
}

void watch_signal_keys(const open_journal& journal) {
  context& on = journal.on;
  const auto oldest = oldest_signal_key(on, journal.id);
  if (oldest && oldest->can_expire_in(journal.name().generation))
    arm_timer(on, std::max(expiry_of(on, *oldest), on.now), timer_kind::journal_purge, journal.id.value);
}

void expire_signal_keys(context& on, task_id id) {
  auto status = load_status(on, id);
  if (!status) return;
  while (const auto oldest = oldest_signal_key(on, id)) {
    if (!oldest->can_expire_in(status->journal().generation()) || expiry_of(on, *oldest) > on.now) break;
    forget_signal_key(on, id, *oldest);
    if (is_budget_spent(on)) break;
  }
  watch_signal_keys({on, id, *status});
}

}  // namespace hive::core
