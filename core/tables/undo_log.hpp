#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/tables/content_hash.hpp"
#include "core/tables/table.hpp"

namespace hive::core {

/// What was changed since it was cleared, so that it can be taken back. Keeps its memory from one command to the next.
class undo_log {
 public:
  /// Converts bytes to rows, so that every budget of rows also bounds bytes. Part of the rules.
  static constexpr std::uint64_t bytes_per_row = 128;

  void clear();
  /// Before a change of this key.
  void note(const table_reader& tables, table where, std::string_view key);
  /// The same for a key that is not there.
  void note_new(table where, std::string_view key);
  /// After a row without a value was erased.
  void note_erased(table where, std::string_view key);
  /// A task's or plan's status that was read. The last two are kept: a rule that changes one has read it, so that
  /// note() need not.
  void remember(table where, std::string_view key, std::string_view value);
  /// The present point in the log, for is_unchanged().
  [[nodiscard]] std::size_t mark() const { return changes_.size(); }
  /// Whether the row has the value that it had at `mark`. Reads it only if it was written since.
  [[nodiscard]] bool is_unchanged(std::size_t mark, const table_reader& tables, table where,
                                  std::string_view key) const;
  /// Puts everything back, newest change first, and is clear.
  void take_back(table_transaction& tables);

  /// To be erased by finish(): a row that is large need not be kept to be put back.
  void erase_later(table where, std::string_view key) { erased_.insert(name_of(where, key)); }
  [[nodiscard]] bool is_erased(table where, std::string_view key) const {
    return !erased_.empty() && erased_.contains(name_of(where, key));
  }
  /// It is written anew.
  void keep(table where, std::string_view key) {
    if (!erased_.empty()) erased_.erase(name_of(where, key));
  }
  /// Counts a row that was written or erased.
  void count_row() { ++rows_; }
  /// Counts the size of a row or event that was written.
  void count_bytes(std::uint64_t bytes) { written_bytes_ += bytes; }
  /// Rows counted since the last call of reset_rows(), or as many as the counted bytes fill, if that is more.
  [[nodiscard]] std::uint64_t rows() const { return std::max(rows_, written_bytes_ / bytes_per_row); }
  /// Rows counted, whatever their size. Unlike those of rows(), two readings differ by the rows changed between them.
  [[nodiscard]] std::uint64_t changed_rows() const { return rows_; }
  /// Call before each command.
  void reset_rows() { rows_ = written_bytes_ = 0; }
  /// The command has succeeded.
  void finish(table_transaction& tables);

 private:
  struct change {
    table where = table::meta;
    bool was_there = false;
    std::size_t begin = 0;  // in bytes_: the key, then the value
    std::size_t key_bytes = 0;
    std::size_t value_bytes = 0;
  };

  static std::string name_of(table where, std::string_view key) {
    return std::string(1, static_cast<char>(where)).append(key);
  }

  std::set<std::string> erased_;  // table and key
  std::vector<change> changes_;
  std::string bytes_;
  std::uint64_t rows_ = 0;
  std::uint64_t written_bytes_ = 0;
  struct row {
    std::string key;  // empty: none is remembered
    std::string value;
  };
  std::array<row, 2> task_status_;  // a step is leased behind a look at what it needs
  std::array<row, 2> plan_status_;

  std::array<row, 2>* memory_of(table where);
};

/// Tables of keys without values, whose rows are put only where there is none.
constexpr bool is_plain_index(table where) {
  return where == table::task_by_state || where == table::ready || where == table::lease || where == table::task_label;
}

/// Tables whose rows are put only where there is none.
constexpr bool is_put_once(table where) {
  return is_plain_index(where) || where == table::task_spec || where == table::task_payload ||
         where == table::plan_step || where == table::plan_step_name || where == table::plan_edge;
}

/// Tables of large rows. What a command erases there is erased at its end.
constexpr bool is_bulky(table where) {
  return where == table::task_spec || where == table::task_payload || where == table::task_result ||
         where == table::task_log;
}

}  // namespace hive::core
