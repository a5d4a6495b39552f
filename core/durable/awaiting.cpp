// Marks the entries that a suspended function waits for. A long list is marked in batches.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/durable/records.hpp"
#include "core/journal/sender_keys.hpp"
#include "core/runs/run_options.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

using awaited_keys = std::vector<const v1::JournalKey*>;

/// How many recorded entries one command marks. A mark is about a fifth of the work of a sweep's step.
std::size_t marks_max(const context& on) { return std::size_t{5} * std::max(on.state.limits.sweep_steps_max, 1U); }

/// Signals are always in the first batch, because a cancel reaches only those that are marked.
bool is_awaited_signal(const v1::JournalKey& awaited) { return awaited.kind() == v1::JournalKey::KIND_SIGNAL; }

enum class readiness : std::uint8_t { unknown, open, ready };

readiness readiness_of(const open_journal& journal, const v1::JournalKey& awaited) {
  const table_transaction& tables = journal.on.tables;
  if (!tables.get(table::journal_index, index_row(journal.name(), journal_part::open, awaited)))
    return tables.get(table::journal, entry_row(journal.name(), awaited)) ? readiness::ready : readiness::unknown;
  if (awaited.kind() != v1::JournalKey::KIND_STEP && awaited.kind() != v1::JournalKey::KIND_ASK) return readiness::open;
  const v1::JournalEntry entry = journal.require(awaited);
  return is_tried_by_worker(entry) && entry.due_unix_ms() == 0 ? readiness::ready : readiness::open;
}

/// A guarded run can suspend right behind a reply, before it knows that the reply was accepted. It then also awaits the
/// request, which wakes it only if the reply is missing.
bool awaits_answered_request(const open_journal& journal, const v1::JournalKey& awaited) {
  return journal.status.run().is_guarded() && is_awaited_signal(awaited) &&
         is_request_answered(journal, journal.require(awaited));
}

/// The packed keys of signals.
using signal_set = std::set<std::string, std::less<>>;

signal_set signals_among(const google::protobuf::RepeatedPtrField<v1::JournalKey>& keys) {
  signal_set signals;
  for (const v1::JournalKey& one : keys) {
    if (is_awaited_signal(one)) signals.emplace(pack_key(one).view());
  }
  return signals;
}

std::optional<error> check_shielded_signals(const v1::JournalSuspension& suspension) {
  if (suspension.shielded_signals().empty()) return std::nullopt;
  if (suspension.shielded_signals_size() > suspension.awaited_size())
    return invalid("suspended.shielded_signals", "has more entries than `awaited`");
  const signal_set awaited = signals_among(suspension.awaited());
  for (int i = 0; i < suspension.shielded_signals_size(); ++i) {
    const v1::JournalKey& shielded = suspension.shielded_signals(i);
    if (check_journal_key(shielded, {}) || !awaited.contains(pack_key(shielded).view()))
      return invalid("suspended.shielded_signals" + index_path(i), "is not one of the signals in `awaited`");
  }
  return std::nullopt;
}

/// Waits of the same name share a signal's entry until it is sent, so the latest wait decides whether it is shielded.
void open_signal_wait(const open_journal& journal, const v1::JournalKey& signal, bool is_shielded) {
  const auto before = journal.find(signal);
  if (before && before->is_shielded() == is_shielded) return;
  v1::JournalEntry entry = before ? *before : new_entry(journal.on, signal);
  entry.set_is_shielded(is_shielded);
  write_entry(journal, entry, before ? &*before : nullptr);
}

/// A structured function that has met its cancel cannot wait for a signal outside a shield.
void cancel_signal_waits(const open_journal& journal, const v1::JournalSuspension& suspension,
                         const signal_set& shielded) {
  for (const v1::JournalKey& awaited : suspension.awaited()) {
    if (!is_awaited_signal(awaited) || shielded.contains(pack_key(awaited).view())) continue;
    const auto before = journal.find(awaited);
    if (before && is_closed(*before)) continue;
    v1::JournalEntry entry = before ? *before : new_entry(journal.on, awaited);
    entry.clear_is_shielded();
    close_entry(journal, entry, v1::JournalEntry::OUTCOME_CANCELED, before ? &*before : nullptr);
  }
}

/// Returns the number of new marks. Not set, and nothing is marked, if one entry is enough and one is ready.
std::optional<std::uint32_t> mark_batch(const open_journal& journal, const awaited_keys& batch, bool needs_all,
                                        const signal_set& shielded = {}) {
  awaited_keys missing;
  for (const v1::JournalKey* awaited : batch) {
    const readiness found = readiness_of(journal, *awaited);
    if (found == readiness::ready && !needs_all && !awaits_answered_request(journal, *awaited)) return std::nullopt;
    if (found == readiness::open || (found == readiness::unknown && is_awaited_signal(*awaited)))
      missing.push_back(awaited);
  }
  std::uint32_t marked = 0;
  for (const v1::JournalKey* awaited : missing) {
    if (is_awaited_signal(*awaited)) open_signal_wait(journal, *awaited, shielded.contains(pack_key(*awaited).view()));
    if (mark_awaited(journal, *awaited)) ++marked;
  }
  return marked;
}

}  // namespace

std::optional<error> check_suspension(const context& on, task_id id, const v1::TaskStatus& status,
                                      const v1::JournalSuspension& suspension) {
  if (static_cast<std::uint32_t>(suspension.awaited_size()) > journal_entries_max)
    return invalid("suspended.awaited", "has more than " + std::to_string(journal_entries_max) + " entries");
  std::uint32_t signals = 0;
  std::uint32_t new_signals = 0;
  std::size_t others = 0;
  for (int i = 0; i < suspension.awaited_size(); ++i) {
    const v1::JournalKey& awaited = suspension.awaited(i);
    const auto path = [i] { return "suspended.awaited" + index_path(i); };
    if (check_journal_key(awaited, {})) return check_journal_key(awaited, path() + ".");
    if (is_awaited_signal(awaited) && ++signals > untaken_signals_max)
      return invalid("suspended.awaited", "has more than " + std::to_string(untaken_signals_max) + " signals");
    if (!is_awaited_signal(awaited) && ++others > marks_max(on)) continue;  // a later batch ignores an unknown entry
    if (on.tables.get(table::journal, entry_row(journal_of(id.value, status), awaited))) continue;
    if (!is_awaited_signal(awaited))
      return invalid_field(path(), describe_key(awaited) + " is not in the journal: record it first");
    ++new_signals;
  }
  if (auto failure = check_shielded_signals(suspension)) return failure;
  return check_journal_room(status, new_signals, 0);
}

std::uint32_t await_entries(const open_journal& journal, const v1::JournalSuspension& suspension) {
  take_cursor(journal, journal_part::await);  // of an earlier suspension
  const signal_set shielded = signals_among(suspension.shielded_signals());
  if (!shielded.empty()) require_journal_level(journal.status);
  if (is_cancel_final(journal.status)) cancel_signal_waits(journal, suspension, shielded);
  awaited_keys batch;
  std::string rest(1, suspension.needs_all() ? '\1' : '\0');
  std::size_t others = 0;
  for (const v1::JournalKey& awaited : suspension.awaited()) {
    if (is_awaited_signal(awaited) || ++others <= marks_max(journal.on)) {
      batch.push_back(&awaited);
    } else {
      const key packed = pack_key(awaited);
      rest.append(1, static_cast<char>(packed.view().size())).append(packed.view());
    }
  }
  const auto marked = mark_batch(journal, batch, suspension.needs_all(), shielded);
  if (!marked) return 0;
  const bool has_rest = rest.size() > 1;
  if (has_rest) continue_later(journal, journal_part::await, rest);
  const std::uint32_t needed = *marked + (has_rest ? 1 : 0);
  return suspension.needs_all() ? needed : std::min(needed, 1U);
}

bool continue_awaiting(const open_journal& journal) {
  auto rest = take_cursor(journal, journal_part::await);
  if (!rest || !is_suspended(journal.status)) return false;
  const bool needs_all = rest->front() != '\0';
  std::vector<v1::JournalKey> keys;
  std::size_t at = 1;
  while (at < rest->size() && keys.size() < marks_max(journal.on)) {
    const std::size_t size = read_number(*rest, at, 1);
    keys.push_back(unpack_key(std::string_view{*rest}.substr(at + 1, size)));
    at += 1 + size;
  }
  rest->erase(1, at - 1);
  awaited_keys batch;
  batch.reserve(keys.size());
  for (const v1::JournalKey& one : keys) batch.push_back(&one);
  const auto marked = mark_batch(journal, batch, needs_all);
  if (!marked) {
    wake(journal);
    return true;
  }
  if (needs_all) journal.summary().set_needed(journal.summary().needed() + *marked);
  if (rest->size() > 1) {
    continue_later(journal, journal_part::await, *rest);
  } else if (needs_all) {
    count_arrival(journal);
  }
  if (is_suspended(journal.status) && is_cancel_pending(journal.status)) cancel_open_entries(journal);
  return true;
}

}  // namespace hive::core
