#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/records/event_rows.hpp"
#include "core/tables/table.hpp"

namespace hive::core {

/// Arithmetic with event numbers. They are consecutive, except that a restore skips the numbers that the original node
/// may have used after the backup.
class event_numbering {
 public:
  explicit event_numbering(const table_reader& tables);

  /// How many numbers from `first` to before `end` were not skipped.
  [[nodiscard]] std::uint64_t count(std::uint64_t first, std::uint64_t end) const;
  /// The number `events` events after `seq`. It is never a skipped one.
  [[nodiscard]] std::uint64_t after(std::uint64_t seq, std::uint64_t events) const;
  /// The number `events` events before `seq`, or 0 if there are not so many.
  [[nodiscard]] std::uint64_t before(std::uint64_t seq, std::uint64_t events) const;
  /// The highest skipped number, or 0.
  [[nodiscard]] std::uint64_t last_skipped() const { return skipped_.empty() ? 0 : skipped_.back().end - 1; }

 private:
  /// The number that `seq` would have if none had been skipped.
  [[nodiscard]] std::uint64_t position_of(std::uint64_t seq) const;
  [[nodiscard]] std::uint64_t seq_at(std::uint64_t position) const;

  std::vector<event_span> skipped_;  // ascending
};

/// Records that the next event gets the number `next`, if that is beyond `log.end`. `log` has the meta values
/// first_event and next_event; the caller stores the returned ones.
event_span skip_event_numbers(table_transaction& tables, event_span log, std::uint64_t next);

}  // namespace hive::core
