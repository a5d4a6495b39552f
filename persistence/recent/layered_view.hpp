#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "core/tables/bounded_visitor.hpp"
#include "core/tables/table.hpp"
#include "persistence/recent/gap_memory.hpp"
#include "persistence/recent/memtable.hpp"

namespace hive::persistence {

/// A memtable with those of its rows that somebody sees.
struct layer {
  std::shared_ptr<memtable> table;  // null: none
  recent_rows rows;
  std::uint64_t generation = 0;  // counts the memtables of a store
};

/// The memtables of a store. `older` is being written to the data file, `newer` takes what is committed meanwhile.
struct layers {
  layer newer;
  layer older;
};

/// The tables as rows in memory make them out of those in a file. The file may have taken in some of these rows
/// already: they are only the same once more.
class layered_view {
 public:
  /// `file` must stay open as long as this is used.
  /// `gaps`: of the writer.
  layered_view(layers recent, const core::table_reader& file, gap_memory* gaps = nullptr)
      : recent_(std::move(recent)), file_(&file), gaps_(gaps) {}

  /// `file` holds the same rows as the one before.
  void lay_over(const core::table_reader& file) { file_ = &file; }

  [[nodiscard]] std::optional<std::string_view> get(core::table where, std::string_view key) const;
  [[nodiscard]] std::optional<std::size_t> value_bytes(core::table where, std::string_view key) const;
  void scan(core::table where, std::string_view from, const core::scan_visitor& visit) const;
  void scan_back(core::table where, std::string_view before, const core::scan_visitor& visit) const;
  /// Takes longer the more rows are in memory.
  [[nodiscard]] std::uint64_t size(core::table where) const;

  [[nodiscard]] layer& newer() { return recent_.newer; }
  [[nodiscard]] const layer& newer() const { return recent_.newer; }

  /// `is_new`: the caller knows that the table does not have the key.
  void put(core::table where, std::string_view key, std::string_view value, bool is_new = false);
  /// True if the key was there.
  bool erase(core::table where, std::string_view key);

 private:
  [[nodiscard]] std::optional<std::string_view> get_older(core::table where, std::string_view key) const;
  [[nodiscard]] std::optional<std::size_t> older_value_bytes(core::table where, std::string_view key) const;
  template <class ScanFile>
  void merge(recent_cursor newer, recent_cursor older, bool is_ascending, const ScanFile& scan_file,
             const core::scan_visitor& visit, const core::bounded_visitor* bounds, std::size_t& marks) const;
  /// Counts the marks of erased rows that it passes.
  void scan_rows(core::table where, std::string_view from, const core::scan_visitor& visit, std::size_t& marks) const;

  layers recent_;
  const core::table_reader* file_;
  gap_memory* gaps_;
};

}  // namespace hive::persistence
