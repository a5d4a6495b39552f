#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <memory_resource>
#include <string_view>
#include <vector>

#include "core/tables/table.hpp"

namespace hive::persistence {

/// The first 16 bytes of a key as numbers, which are in the same order, with zeros behind a shorter one. Most keys are
/// no longer.
struct key_head {
  std::uint64_t first = 0;
  std::uint64_t second = 0;
};

struct recent_key {
  recent_key(std::string_view key);  // NOLINT(google-explicit-constructor)

  std::string_view text;
  key_head head;
};

/// A row as it was written last, or the mark that it was erased. Never changes once its transaction has ended. Whoever
/// looks for a key reads one line of the processor's cache of each row on the way.
struct alignas(64) recent_row {
  key_head head;
  recent_row* left = nullptr;
  recent_row* right = nullptr;
  const char* key_begin = nullptr;
  const char* value_begin = nullptr;
  std::uint32_t value_bytes = 0;
  std::uint16_t key_bytes = 0;
  bool is_erased = false;
  bool hides_nothing = false;  // the layers below are known to have no row of this key
  std::uint32_t priority = 0;  // of its place in the tree
  std::uint32_t transaction = 0;

  [[nodiscard]] std::string_view key() const { return {key_begin, key_bytes}; }
  [[nodiscard]] std::string_view value() const { return {value_begin, value_bytes}; }
};

/// The rows of a memtable as somebody sees them: a copy of it is a snapshot.
struct recent_rows {
  std::array<recent_row*, core::table_count> tables{};
  std::uint64_t changes = 0;
  /// What the data file needs for what was written, about.
  std::uint64_t growth_bytes = 0;
  /// What it had, or would have had, for what was erased.
  std::uint64_t erased_bytes = 0;

  [[nodiscard]] const recent_row* root(core::table where) const { return tables[static_cast<std::size_t>(where)]; }
};

/// What a row takes in the data file, about.
std::uint64_t file_bytes_of(std::string_view key, std::size_t value_bytes);

/// The row of this key, which may be a mark; null: there is none.
const recent_row* find_row(const recent_row* root, const recent_key& key);

/// The rows that were changed since some moment, in memory. Each table is a treap (Seidel and Aragon 1996) whose
/// changes copy the way from the root to the row, once a transaction, so that whoever holds the old root goes on seeing
/// the old rows. All memory is given back with the memtable.
///
/// One thread changes rows, any number read those of transactions that have ended.
class memtable {
 public:
  memtable() = default;
  memtable(const memtable&) = delete;
  memtable& operator=(const memtable&) = delete;

  /// What is in `rows` of earlier transactions is left alone from now on.
  void begin() {
    ++transaction_;
    bytes_at_begin_ = bytes();
  }
  /// Notes that nobody will read what was written since begin().
  void abort() { aborted_bytes_ += bytes() - bytes_at_begin_; }
  /// True if aborted transactions take enough memory to justify copy_rows() into a new memtable.
  [[nodiscard]] bool is_mostly_aborted() const;
  /// Copies another memtable's rows, marks and counts.
  recent_rows copy_rows(recent_rows rows);
  /// `is_new`: the key has no row, here or in the layers below.
  void put(recent_rows& rows, core::table where, std::string_view key, std::string_view value, bool is_new = false);
  /// Leaves a mark, which hides older rows of this key.
  void mark_erased(recent_rows& rows, core::table where, std::string_view key);
  /// Takes the row itself away. Does nothing if there is none.
  void remove(recent_rows& rows, core::table where, std::string_view key);

  /// The memory of its trees, without keys and values. Each transaction copies its paths, so small ones take the most.
  [[nodiscard]] std::uint64_t tree_bytes() const { return tree_bytes_; }

 private:
  /// Each table has its own, so that rows which follow each other by their keys mostly do so in memory: a checkpoint
  /// reads them at the pace of the processor's prefetching.
  struct table_memory {
    std::pmr::monotonic_buffer_resource rows{4UL << 10};
    std::pmr::monotonic_buffer_resource bytes{4UL << 10};
  };

  /// The root of this table, in whose memory all that follows is made.
  recent_row*& enter(recent_rows& rows, core::table where);
  recent_row* own(recent_row* row) { return row->transaction == transaction_ ? row : copy(*row); }
  recent_row* copy(const recent_row& row);
  recent_row* copy_tree(const recent_row* root);
  [[nodiscard]] std::uint64_t bytes() const { return tree_bytes_ + text_bytes_; }
  /// The row of this key, which is made if there is none, to be changed.
  recent_row& insert(recent_row*& root, const recent_key& key);
  recent_row* cut(recent_row* root, const recent_key& key);
  recent_row* join(recent_row* left, recent_row* right);
  std::string_view keep(std::string_view text);
  std::uint32_t next_priority();

  std::array<std::unique_ptr<table_memory>, core::table_count> memories_;
  table_memory* memory_ = nullptr;  // of the table that is being changed
  std::uint32_t transaction_ = 0;   // a memtable lives for a moment
  std::uint64_t tree_bytes_ = 0;
  std::uint64_t text_bytes_ = 0;  // keys and values
  std::uint64_t bytes_at_begin_ = 0;
  std::uint64_t aborted_bytes_ = 0;
  std::uint32_t random_ = 0x9E3779B9;
};

/// Walks through the rows of a table, marks included, in the order of their keys or against it.
class recent_cursor {
 public:
  /// Keys >= `key`, ascending.
  static recent_cursor from(const recent_row* root, const recent_key& key);
  /// Keys < `key` (all, if it is empty), descending.
  static recent_cursor before(const recent_row* root, const recent_key& key);

  /// Null at the end.
  [[nodiscard]] const recent_row* row() const { return path_.empty() ? nullptr : path_.back(); }
  void next();

 private:
  explicit recent_cursor(bool is_ascending) : is_ascending_(is_ascending) {}

  bool is_ascending_;
  std::vector<const recent_row*> path_;  // rows that are still to come, the next one last
};

}  // namespace hive::persistence
