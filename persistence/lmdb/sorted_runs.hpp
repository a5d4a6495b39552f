#pragma once

#include <lmdb++.h>

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/tables/table.hpp"
#include "persistence/lmdb/row_tree.hpp"
#include "persistence/lmdb/run_filters.hpp"

/// Sorted runs hold the scattered changes of a table, which would each rewrite a page of its B-tree. A newer run hides
/// the older ones, and all of them hide the B-tree (docs/internals/storage.md#sorted-runs). This file reads them.
/// Everything here throws lmdb::error, and core::table_error for a damaged row.
namespace hive::persistence {

/// The tables whose keys are often random.
constexpr std::array tables_with_runs{core::table::idempotency, core::table::task_label};

/// Its index in tables_with_runs.
constexpr std::optional<std::size_t> run_table_index(core::table where) {
  for (std::size_t i = 0; i < tables_with_runs.size(); ++i) {
    if (tables_with_runs[i] == where) return i;
  }
  return std::nullopt;
}

/// A row, or the mark that it was erased.
struct run_row {
  std::string_view key;
  std::string_view value;
  bool is_erased = false;

  /// Whether a block can hold it.
  [[nodiscard]] bool fits() const { return key.size() <= UINT8_MAX && value.size() < UINT8_MAX; }
  [[nodiscard]] std::size_t block_bytes() const { return 2 + key.size() + value.size(); }
  void append_to(std::string& block) const;
  /// Removes the first row from a block that is not empty.
  static run_row take_from(std::string_view& block);
};

/// Consecutive rows of a run, in one row of LMDB. The views end with the next change in the transaction.
struct run_block {
  std::string_view bound;  // no row has a larger key, and those of the next block are all larger
  std::string_view rows;
};

/// The LMDB table that has the blocks of all runs, as one transaction sees it.
struct run_blocks {
  MDB_txn* transaction;
  row_tree* tree;
  row_layout layout = row_layout::plain;  // for put()

  void put(std::string_view key, std::string_view value) const { tree->put(transaction, layout, key, value); }
  static std::string key_of(std::uint64_t run, std::string_view bound);
  /// The first block of the run whose bound is not less than `key`.
  [[nodiscard]] std::optional<run_block> from(std::uint64_t run, std::string_view key) const;
  /// The last one whose bound is less than `key`. An empty key stands for the end of the run.
  [[nodiscard]] std::optional<run_block> before(std::uint64_t run, std::string_view key) const;
};

struct sorted_run {
  std::uint64_t id = 0;       // begins with the number of its table, and is never reused
  std::uint64_t rows = 0;     // marks included; a source of a merge still counts those that have moved
  std::uint64_t marks = 0;    // of erased rows
  std::uint32_t sources = 0;  // this many of the following runs are being merged into it
  std::shared_ptr<run_filter> filter = nullptr;

  [[nodiscard]] bool may_have(const run_filter::probe& key) const { return !filter || filter->may_have(key); }
};

/// The runs of one table, oldest first.
struct run_list {
  std::uint64_t next_id = 0;
  std::vector<sorted_run> runs;

  static std::string key_of(core::table where) { return {static_cast<char>(where)}; }
  static run_list read(const run_blocks& blocks, const run_filters& filters, core::table where);
  [[nodiscard]] std::string serialize() const;

  /// The newest row or mark of this key.
  [[nodiscard]] std::optional<run_row> find(const run_blocks& blocks, std::string_view key) const;
  /// The most rows that the run at this index has once its merge, if any, has ended.
  [[nodiscard]] std::uint64_t final_rows(std::size_t index) const;
};

/// Walks through several runs as if they were one, marks included. It copies each block, so the transaction may write.
class run_cursor {
 public:
  /// Keys >= `key`, ascending; or keys < `key` (all, if it is empty), descending.
  run_cursor(const run_blocks& blocks, std::string_view key, bool is_ascending)
      : blocks_(blocks), start_(key), is_ascending_(is_ascending) {}

  /// Before the first next(). The run must be newer than those that were added before.
  void add(std::uint64_t run);
  /// Null at the end. Valid until next().
  [[nodiscard]] const run_row* row() const { return first_ == nullptr ? nullptr : &first_->rows.back(); }
  void next();
  [[nodiscard]] bool precedes(std::string_view left, std::string_view right) const {
    return is_ascending_ ? left < right : right < left;
  }

 private:
  struct part {
    std::uint64_t run = 0;
    std::string bound;
    std::string block;
    std::vector<run_row> rows;  // what is left of the block; the next one is last
  };

  void load(part& one, const std::optional<run_block>& block) const;
  void refill(part& one) const;
  void consider(part& one);

  run_blocks blocks_;
  std::string start_;
  bool is_ascending_;
  std::deque<part> parts_;
  part* first_ = nullptr;
};

}  // namespace hive::persistence
