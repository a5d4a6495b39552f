#pragma once

#include <lmdb++.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "persistence/lmdb/checked_row.hpp"
#include "persistence/lmdb/damage_record.hpp"

namespace hive::persistence {

inline MDB_val to_val(std::string_view text) { return {text.size(), const_cast<char*>(text.data())}; }
inline std::string_view to_view(const MDB_val& value) {
  return {static_cast<const char*>(value.mv_data), value.mv_size};
}

/// A named database of LMDB.
struct database {
  MDB_dbi handle = 0;
  /// False if it has been empty ever since the file was opened, so that nobody needs to search it.
  std::atomic<bool> is_used = false;

  void open(MDB_txn* transaction, const std::string& name, unsigned flags);
  [[nodiscard]] std::uint64_t rows(MDB_txn* transaction) const;
  [[nodiscard]] std::uint64_t pages(MDB_txn* transaction) const;
};

/// How new rows are stored.
enum class row_layout : std::uint8_t {
  plain,    // as up to storage format 3
  checked,  // with a checksum
  split,    // the same, and a value of several pages in parts, which fit into any free pages
};

/// The rows of one table. Those without a checksum stay in a database of their own until they are written again, so
/// damage can never make a row pass for one of the other kind. No key is in both. A row_cursor reads them.
///
/// Throws lmdb::error, and core::table_error for damage.
struct row_tree {
  std::string_view name;
  database plain;
  database checked;
  database* parts = nullptr;  // null if its values are never split
  damage_record* damage = nullptr;

  /// `may_be_last`: the key is probably larger than all others, in which case pages are filled completely.
  void put(MDB_txn* transaction, row_layout layout, std::string_view key, std::string_view value,
           bool may_be_last = false);
  /// Returns whether the row was there.
  bool erase(MDB_txn* transaction, std::string_view key) const;

  [[nodiscard]] std::uint64_t rows(MDB_txn* transaction) const {
    return plain.rows(transaction) + checked.rows(transaction);
  }
  /// Without the parts.
  [[nodiscard]] std::uint64_t pages(MDB_txn* transaction) const {
    return plain.pages(transaction) + checked.pages(transaction);
  }
  /// The value of a split row, not yet verified. It is too short if a part is missing or has the wrong size.
  [[nodiscard]] std::string join_parts(MDB_txn* transaction, const checked_row& row) const;
  [[noreturn]] void raise_mismatch(std::string_view key) const;
};

}  // namespace hive::persistence
