#pragma once

#include <lmdb++.h>

#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "persistence/lmdb/row_tree.hpp"

namespace hive::persistence {

/// Keeps values that were joined from their parts for as long as core::table_reader::get() promises.
class joined_values {
 public:
  std::string_view keep(std::string value);

 private:
  std::list<std::string> values_;  // oldest first
  std::size_t bytes_ = 0;
};

/// Reads the rows of a row_tree, and verifies those that have a checksum. It also verifies that a row is absent,
/// because a damaged key would hide its row: a search that such a key misleads always ends beside it.
///
/// The transaction must not change the tree meanwhile. Throws lmdb::error, and core::table_error for damage.
class row_cursor {
 public:
  row_cursor(MDB_txn* transaction, const row_tree& tree) : transaction_(transaction), tree_(tree) {}
  ~row_cursor();
  row_cursor(const row_cursor&) = delete;
  row_cursor& operator=(const row_cursor&) = delete;

  void skip_plain_rows() { has_plain_ = false; }

  // Each of these returns whether there is such a row.
  bool find(std::string_view key);
  /// The first row with a key >= `key`.
  bool seek(std::string_view key);
  /// The last row with a key < `key`, or the very last if `key` is empty.
  bool seek_before(std::string_view key);
  /// Continues upwards after seek(), or downwards after seek_before().
  bool next();

  [[nodiscard]] std::string_view key() const { return to_view(current_->key); }
  [[nodiscard]] std::size_t value_bytes() const {
    return current_ == &plain_ ? plain_.value.mv_size : row_.value_bytes;
  }
  [[nodiscard]] std::string_view value(joined_values& memory) const;

 private:
  /// The place in one of the two databases.
  struct place {
    MDB_cursor* cursor = nullptr;  // opened at its first use
    MDB_val key{};
    MDB_val value{};
    bool is_there = false;
  };

  bool move(place& one, MDB_cursor_op how, std::string_view key = {});
  bool search_checked(std::string_view key);
  bool choose();
  [[noreturn]] void raise_disorder(std::string_view key) const;

  MDB_txn* transaction_;
  const row_tree& tree_;
  bool has_plain_ = tree_.plain.is_used;
  bool has_checked_ = tree_.checked.is_used;
  bool is_ascending_ = true;
  place plain_;
  place checked_;
  place* current_ = nullptr;
  checked_row row_;  // at checked_
  /// The checked keys around the last key that was absent. An empty one stands for that end of the table.
  std::optional<std::pair<std::string_view, std::string_view>> gap_;
};

}  // namespace hive::persistence
