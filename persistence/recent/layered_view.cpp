#include "persistence/recent/layered_view.hpp"

#include <string>
#include <utility>

#include "core/tables/bounded_visitor.hpp"

namespace hive::persistence {

namespace {

/// Fewer are passed sooner than remembered.
constexpr std::size_t marks_to_learn = 8;

/// Only the label index is scanned with bounds. Asking a visitor for its type would slow down all other scans.
const core::bounded_visitor* bounds_in(core::table where, const core::scan_visitor& visit) {
  return where == core::table::task_label ? core::bounds_of(visit) : nullptr;
}

/// Two memtables as one: of two rows with one key, the newer.
class pair_cursor {
 public:
  pair_cursor(recent_cursor newer, recent_cursor older, bool is_ascending)
      : newer_(std::move(newer)), older_(std::move(older)), is_ascending_(is_ascending) {}

  [[nodiscard]] bool precedes(std::string_view left, std::string_view right) const {
    return is_ascending_ ? left < right : right < left;
  }
  [[nodiscard]] const recent_row* row() const {
    const recent_row* newer = newer_.row();
    const recent_row* older = older_.row();
    if (newer == nullptr || older == nullptr) return newer == nullptr ? older : newer;
    return precedes(older->key(), newer->key()) ? older : newer;
  }
  void next() {
    const std::string_view key = row()->key();
    if (newer_.row() != nullptr && newer_.row()->key() == key) newer_.next();
    if (older_.row() != nullptr && older_.row()->key() == key) older_.next();
  }

 private:
  recent_cursor newer_;
  recent_cursor older_;
  bool is_ascending_;
};

}  // namespace

std::optional<std::string_view> layered_view::get(core::table where, std::string_view key) const {
  const recent_row* row = find_row(recent_.newer.rows.root(where), key);
  if (row == nullptr) return get_older(where, key);
  return row->is_erased ? std::nullopt : std::optional{row->value()};
}

std::optional<std::string_view> layered_view::get_older(core::table where, std::string_view key) const {
  const recent_row* row = find_row(recent_.older.rows.root(where), key);
  if (row == nullptr) return file_->get(where, key);
  return row->is_erased ? std::nullopt : std::optional{row->value()};
}

std::optional<std::size_t> layered_view::value_bytes(core::table where, std::string_view key) const {
  const recent_row* row = find_row(recent_.newer.rows.root(where), key);
  if (row == nullptr) return older_value_bytes(where, key);
  return row->is_erased ? std::nullopt : std::optional{row->value().size()};
}

std::optional<std::size_t> layered_view::older_value_bytes(core::table where, std::string_view key) const {
  const recent_row* row = find_row(recent_.older.rows.root(where), key);
  if (row == nullptr) return file_->value_bytes(where, key);
  return row->is_erased ? std::nullopt : std::optional{row->value().size()};
}

void layered_view::put(core::table where, std::string_view key, std::string_view value, bool is_new) {
  recent_.newer.table->put(recent_.newer.rows, where, key, value, is_new);
  if (gaps_ != nullptr) gaps_->note_put(where, key);
}

bool layered_view::erase(core::table where, std::string_view key) {
  layer& newer = recent_.newer;
  const recent_row* row = find_row(newer.rows.root(where), key);
  if (row != nullptr && row->is_erased) return false;
  const auto older = row != nullptr && row->hides_nothing ? std::nullopt : older_value_bytes(where, key);
  if (row == nullptr && !older) return false;
  newer.rows.erased_bytes += file_bytes_of(key, row == nullptr ? *older : row->value_bytes);
  // What came and goes between two checkpoints leaves nothing behind: a scan of a queue would pass all its marks.
  if (older) {
    newer.table->mark_erased(newer.rows, where, key);
  } else {
    newer.table->remove(newer.rows, where, key);
  }
  return true;
}

template <class ScanFile>
void layered_view::merge(recent_cursor newer, recent_cursor older, bool is_ascending, const ScanFile& scan_file,
                         const core::scan_visitor& visit, const core::bounded_visitor* bounds,
                         std::size_t& marks) const {
  pair_cursor recent{std::move(newer), std::move(older), is_ascending};
  bool goes_on = true;
  const auto take = [&](const recent_row& row) {
    recent.next();
    if (row.is_erased) {
      ++marks;
      goes_on = bounds == nullptr || bounds->is_in_range(row.key());
    } else {
      goes_on = visit(row.key(), row.value());
    }
  };
  const auto visit_file_row = [&](std::string_view key, std::string_view value) {
    for (const recent_row* row = recent.row(); row != nullptr && !recent.precedes(key, row->key());
         row = recent.row()) {
      const bool is_same = row->key() == key;
      take(*row);
      if (is_same || !goes_on) return goes_on;
    }
    goes_on = visit(key, value);
    return goes_on;
  };
  if (bounds == nullptr) {
    scan_file(visit_file_row);
  } else {
    scan_file(core::bounded_visitor{bounds->is_in_range, visit_file_row});
  }
  for (const recent_row* row = recent.row(); row != nullptr && goes_on; row = recent.row()) take(*row);
}

void layered_view::scan(core::table where, std::string_view from, const core::scan_visitor& visit) const {
  std::size_t marks = 0;
  // A bounded scan that finds no row says nothing about the rest of the table.
  if (gaps_ == nullptr || bounds_in(where, visit) != nullptr) return scan_rows(where, from, visit, marks);
  const std::string begin{gaps_->skip(where, from)};
  bool has_rows = false;
  scan_rows(
      where, begin,
      [&](std::string_view key, std::string_view value) {
        if (!std::exchange(has_rows, true) && marks >= marks_to_learn) gaps_->learn(where, from, key);
        return visit(key, value);
      },
      marks);
  if (!has_rows && marks >= marks_to_learn) gaps_->learn_to_end(where, from);
}

void layered_view::scan_rows(core::table where, std::string_view from, const core::scan_visitor& visit,
                             std::size_t& marks) const {
  const recent_row* newer = recent_.newer.rows.root(where);
  const recent_row* older = recent_.older.rows.root(where);
  if (newer == nullptr && older == nullptr) return file_->scan(where, from, visit);
  merge(
      recent_cursor::from(newer, from), recent_cursor::from(older, from), true,
      [&](const core::scan_visitor& visit_row) { file_->scan(where, from, visit_row); }, visit, bounds_in(where, visit),
      marks);
}

void layered_view::scan_back(core::table where, std::string_view before, const core::scan_visitor& visit) const {
  const recent_row* newer = recent_.newer.rows.root(where);
  const recent_row* older = recent_.older.rows.root(where);
  if (newer == nullptr && older == nullptr) return file_->scan_back(where, before, visit);
  std::size_t marks = 0;
  merge(
      recent_cursor::before(newer, before), recent_cursor::before(older, before), false,
      [&](const core::scan_visitor& visit_row) { file_->scan_back(where, before, visit_row); }, visit,
      bounds_in(where, visit), marks);
}

std::uint64_t layered_view::size(core::table where) const {
  std::uint64_t count = file_->size(where);
  pair_cursor recent{recent_cursor::from(recent_.newer.rows.root(where), std::string_view{}),
                     recent_cursor::from(recent_.older.rows.root(where), std::string_view{}), true};
  for (; recent.row() != nullptr; recent.next()) {
    const bool is_in_file = file_->value_bytes(where, recent.row()->key()).has_value();
    if (recent.row()->is_erased && is_in_file) --count;
    if (!recent.row()->is_erased && !is_in_file) ++count;
  }
  return count;
}

}  // namespace hive::persistence
