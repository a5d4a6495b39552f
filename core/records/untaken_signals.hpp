#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/records/journal_keys.hpp"
#include "core/tables/table.hpp"

/// The signals that a function has not taken, and which of them a successor gets.
namespace hive::core {

/// A row of journal_part::untaken.
struct untaken_signal {
  v1::JournalKey name;
  std::uint32_t number = 0;
  bool has_start = false;
  bool is_initial = false;

  /// The flags are stored only for a signal with a start.
  static key row(const v1::JournalEntry& signal) {
    key made = key{}.u32(signal.number()).u64(signal.value().size());
    return signal.origin().has_start() ? made.u8(signal.origin().is_initial() ? 1 : 0) : made;
  }

  /// Whether it goes to a successor when a task with this status completes. A task that took no signal would ignore
  /// its initial ones again, for ever.
  [[nodiscard]] bool moves_on(const v1::TaskStatus& status) const {
    return has_start && (!is_initial || status.keyed().has_taken_signal());
  }
};

/// In the order in which they arrived.
std::vector<untaken_signal> read_untaken_signals(const table_reader& tables, journal_id journal);

/// Whether a task that has just ended keeps its unique key, which therefore gets no successor.
bool is_only_run_of_key(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status);

/// How many signals a task that has just ended leaves behind: the untaken ones that do not move on.
std::uint32_t count_left_signals(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status);

}  // namespace hive::core
