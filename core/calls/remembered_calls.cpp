#include "core/calls/remembered_calls.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/call_id.hpp"
#include "base/call_keys.hpp"
#include "core/records/call_rows.hpp"
#include "core/state/row_budget.hpp"

namespace hive::core {
namespace {

/// Calls expire in batches, so that a steady stream of them does not cause a tick each.
constexpr std::int64_t call_expiry_pause_ms = 60'000;

struct aged_call {
  std::int64_t stored_unix_ms = 0;
  std::string id;
};

std::optional<aged_call> oldest_call(const table_reader& tables) {
  constexpr std::size_t time_offset = call_age_prefix.size();
  std::optional<aged_call> oldest;
  tables.scan(table::call, call_age_prefix, [&](std::string_view at, std::string_view) {
    if (at.starts_with(call_age_prefix))
      oldest = {static_cast<std::int64_t>(read_u64(at, time_offset)), std::string{at.substr(time_offset + 8)}};
    return false;
  });
  return oldest;
}

void forget_call(context& on, const aged_call& call, v1::CallTotals& totals) {
  const auto record = on.tables.get(table::call, call_record_key(call.id));
  if (!record) throw broken_invariant{"a remembered call has no record"};
  totals.set_count(totals.count() - 1);
  totals.set_bytes(totals.bytes() - call_weight(record->size()));
  totals.set_forgotten_unix_ms(call.stored_unix_ms);
  on.tables.erase(table::call, call_record_key(call.id));
  on.tables.erase(table::call, call_age_key(call.stored_unix_ms, call.id));
}

void arm_call_expiry(context& on, std::int64_t due_unix_ms, v1::CallTotals& totals) {
  totals.set_expiry_unix_ms(due_unix_ms);
  arm_timer(on, due_unix_ms, timer_kind::call_expiry, 0);
}

std::optional<error> check_remembered_call(const v1::RememberCall& command) {
  if (command.id().empty() || command.id().size() > stored_call_id_bytes_max) {
    return error{errc::invalid_argument, "must have 1 to " + std::to_string(stored_call_id_bytes_max) + " bytes",
                 call_id_header};
  }
  if (command.record().ByteSizeLong() > call_answer_bytes_max) {
    return error{errc::invalid_argument, "must have at most " + std::to_string(call_answer_bytes_max) + " bytes",
                 "refusal"};
  }
  return std::nullopt;
}

void store_call(context& on, std::string_view id, v1::CallRecord record) {
  record.set_by(std::string{on.by});
  record.set_stored_unix_ms(on.now);
  v1::CallTotals totals = read_call_totals(on.tables);
  totals.set_count(totals.count() + 1);
  totals.set_bytes(totals.bytes() + call_weight(record.ByteSizeLong()));
  while (totals.count() > calls_max || totals.bytes() > calls_bytes_max) {
    const auto oldest = oldest_call(on.tables);
    if (!oldest) throw broken_invariant{"the totals of remembered calls are too high"};
    forget_call(on, *oldest, totals);
  }
  insert_message(on, table::call, call_record_key(id), record);
  on.tables.insert(table::call, call_age_key(on.now, id), {});
  if (totals.expiry_unix_ms() == 0) arm_call_expiry(on, due_after(on.now, call_retention_ms), totals);
  put_message(on, table::call, call_totals_key, totals);
}

}  // namespace

v1::Outcome apply_remember_call(context& on, const v1::RememberCall& command) {
  if (const auto fault = check_remembered_call(command)) return refuse(*fault);
  v1::Outcome outcome;
  if (const auto earlier = read_call(on.tables, command.id())) {
    outcome.set_is_replay(true);
    outcome.set_count(earlier->had_effect() && earlier->request_hash() == command.record().request_hash() ? 1 : 0);
    return outcome;
  }
  store_call(on, command.id(), command.record());
  return outcome;
}

void remember_purged_call(context& on, std::string_view idempotency_key, std::int64_t created_unix_ms) {
  const auto item = read_call_key(idempotency_key);
  if (!item || purge_due(on, created_unix_ms, call_retention_ms) <= on.now) return;
  const std::string id = purged_call_id(item->call_id);
  const std::uint64_t purged_end = std::uint64_t{item->index} + 1;
  if (auto record = read_call(on.tables, id)) {
    // 0: a client has chosen this id for a call.
    if (record->purged_end() == 0 || record->purged_end() >= purged_end) return;
    record->set_purged_end(purged_end);
    return put_message(on, table::call, call_record_key(id), *record);
  }
  v1::CallRecord record;
  record.set_purged_end(purged_end);
  record.set_had_effect(true);
  store_call(on, id, std::move(record));
}

void on_call_timer(context& on) {
  v1::CallTotals totals = read_call_totals(on.tables);
  totals.set_expiry_unix_ms(0);
  for (bool is_first = true; const auto oldest = oldest_call(on.tables); is_first = false) {
    const std::int64_t due = purge_due(on, oldest->stored_unix_ms, call_retention_ms);
    if (due > on.now || (!is_first && is_budget_spent(on))) {
      arm_call_expiry(on, due > on.now ? std::max(due, due_after(on.now, call_expiry_pause_ms)) : on.now, totals);
      break;
    }
    forget_call(on, *oldest, totals);
  }
  put_message(on, table::call, call_totals_key, totals);
}

}  // namespace hive::core
