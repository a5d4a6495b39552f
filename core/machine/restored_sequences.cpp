#include "core/machine/restored_sequences.hpp"

#include <string_view>

#include "base/ids.hpp"
#include "core/records/event_numbering.hpp"
#include "core/tables/keys.hpp"

namespace hive::core {
namespace {

// Later versions must never yield lower values for the same time.
constexpr std::int64_t sequence_epoch_unix_ms = 1'735'689'600'000;  // 2025-01-01
constexpr std::uint64_t ids_per_ms = 128;
constexpr std::uint64_t event_numbers_per_ms = 2048;
/// In 2090. A clock beyond it is wrong, and must not use up the sequences.
constexpr std::int64_t sequence_age_ms_max = (std::int64_t{1} << 41) - (std::int64_t{1} << 37);
/// A sequence that is ahead of the clock skips the numbers of so much time.
constexpr std::uint64_t sequence_margin_ms = 24ULL * 3600 * 1000;
static_assert(sequence_age_ms_max * ids_per_ms < 1ULL << id_sequence_bits);
static_assert(sequence_age_ms_max * event_numbers_per_ms < 1ULL << 52U, "JSON numbers are exact only below 2^53");

std::uint64_t stored_number(const table_reader& tables, std::string_view name) {
  const auto value = tables.get(table::meta, name);
  return value ? read_u64(*value, 0) : 1;
}

std::uint64_t first_unused(std::uint64_t next, std::uint64_t per_ms, std::int64_t now_unix_ms) {
  const std::int64_t age_ms = now_unix_ms - sequence_epoch_unix_ms;
  const std::uint64_t by_clock =
      age_ms < 0 || age_ms > sequence_age_ms_max ? 0 : static_cast<std::uint64_t>(age_ms) * per_ms;
  // A margin on top of the clock would give two restores of one backup the same value.
  return by_clock > next ? by_clock : next + sequence_margin_ms * per_ms;
}

}  // namespace

void skip_used_sequences(table_transaction& tables, std::int64_t now_unix_ms) {
  const auto store = [&tables](std::string_view name, std::uint64_t value) {
    tables.put(table::meta, name, key{}.u64(value));
  };
  for (const std::string_view name : {"next_task", "next_worker"})
    store(name, first_unused(stored_number(tables, name), ids_per_ms, now_unix_ms));

  const event_span log{stored_number(tables, "first_event"), stored_number(tables, "next_event")};
  const std::uint64_t next = first_unused(log.end, event_numbers_per_ms, now_unix_ms);
  const event_span skipped = skip_event_numbers(tables, log, next);
  store("first_event", skipped.first);
  store("next_event", skipped.end);
}

v1::Command return_of_lease(worker_id worker, task_id id, const v1::TaskStatus& status, const std::string& why) {
  v1::Command command;
  command.set_reporting_worker_id(worker.value);
  v1::TaskReport& report = *command.mutable_report();
  report.set_task_id(id.value);
  report.set_attempt(status.attempt());
  report.mutable_returned()->set_why(why);
  report.mutable_returned()->set_is_workers_cause(true);
  return command;
}

}  // namespace hive::core
