#pragma once

#include "base/result.hpp"
#include "persistence/lmdb/lmdb_tables.hpp"
#include "persistence/recent/memtable.hpp"

namespace hive::persistence {

/// Up to so many rows and bytes a checkpoint is one transaction: LMDB keeps at most 131,071 changed pages in one.
constexpr std::uint64_t portion_rows_max = 50'000;
constexpr std::uint64_t portion_growth_max = 128ULL << 20;

/// Where the data file stands before and after a checkpoint.
struct checkpoint_span {
  redo_point before;
  redo_point after;

  /// While a part of it is there.
  [[nodiscard]] redo_point between() const { return {before.id, before.generation, true}; }
};

/// Writes the rows of memtables into the data file. A failure may leave a part of them there, which hurts nobody:
/// whoever reads sees them through the memtable, and they are written again. Without `allows_runs`, no sorted
/// run is added or merged.
result<void> write_checkpoint(lmdb_context& file, const recent_rows& rows, const checkpoint_span& span,
                              bool allows_runs, bool splits_values = false);

/// The same for a file with too little room. What is erased makes room for the rest, and little at a time needs little.
/// What `later` rows erase goes first, too: then `after` must say that a part of the next checkpoint is there.
result<void> write_checkpoint_in_steps(lmdb_context& file, const recent_rows& rows, const recent_rows& later,
                                       const checkpoint_span& span);

}  // namespace hive::persistence
