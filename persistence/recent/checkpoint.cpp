#include "persistence/recent/checkpoint.hpp"

#include <optional>
#include <string>
#include <vector>

#include "persistence/lmdb/lmdb_failure.hpp"
#include "persistence/lmdb/run_writer.hpp"

namespace hive::persistence {

namespace {

/// Pages that a transaction replaces are free for the next but one.
constexpr std::uint64_t small_portion_rows = 16;
/// The list of the pages that a small portion frees should fit on one page, because there may be no run of several.
constexpr std::uint64_t freed_bytes_per_row = 32ULL << 10;
/// Of each merge of sorted runs, in one checkpoint.
constexpr std::uint64_t merged_rows_min = 4096;

enum class kind : std::uint8_t { all, erased, written };

/// Rows go into the file in the order of their keys, in as few transactions as the file allows.
class checkpoint_writer {
 public:
  checkpoint_writer(lmdb_context& file, const recent_rows& rows, const redo_point& between)
      : file_(file), rows_(rows), between_(between) {}
  /// Does not write what these erase.
  void leave_out(const recent_rows& later) { later_ = &later; }
  void split_values() { splits_values_ = true; }
  void allow_runs() { allows_runs_ = true; }

  /// `end` goes with the last row.
  result<void> write(kind which, std::uint64_t portion_rows, const redo_point& end) try {
    portion_rows_ = portion_rows;
    begin();
    for (std::size_t i = 0; i < core::table_count; ++i) {
      const auto where = static_cast<core::table>(i);
      if (allows_runs_ && run_table_index(where) && write_as_run(where)) continue;
      if (auto written = write_table(where, which); !written) return written;
    }
    transaction_->write_redo(end);
    return transaction_->commit();
  } catch (const core::table_error& problem) {
    return error{problem.code(), problem.what(), {}};
  } catch (const lmdb::error& problem) {
    return to_failure(problem.code(), "cannot write", file_.file);
  }

 private:
  void begin() {
    transaction_.emplace(file_);
    if (transaction_->layout() == row_layout::plain) transaction_->use_checksums();
    if (splits_values_) transaction_->split_values();
  }

  /// Returns false if the rows belong in the B-tree. Advances the merges in either case.
  bool write_as_run(core::table where) {
    std::vector<run_row> rows;
    for (auto cursor = recent_cursor::from(rows_.root(where), std::string_view{}); cursor.row() != nullptr;
         cursor.next())
      rows.push_back({cursor.row()->key(), cursor.row()->value(), cursor.row()->is_erased});
    run_writer runs{file_, *transaction_, where};
    const bool is_run = runs.are_scattered(rows);
    if (is_run) runs.add(rows);
    runs.merge(merged_rows_min);
    return is_run;
  }

  result<void> write_table(core::table where, kind which) {
    if (rows_.root(where) == nullptr) return {};
    std::string last_key;
    if (row_cursor last{transaction_->open_transaction(), file_.tree(where)}; last.seek_before({}))
      last_key = last.key();
    std::optional<run_writer> runs;  // of the current transaction
    for (auto cursor = recent_cursor::from(rows_.root(where), std::string_view{}); cursor.row() != nullptr;
         cursor.next()) {
      const recent_row& row = *cursor.row();
      if (which != kind::all && row.is_erased != (which == kind::erased)) continue;
      const recent_row* last = later_ == nullptr ? nullptr : find_row(later_->root(where), row.key());
      if (last != nullptr && last->is_erased) continue;
      if (!runs && run_table_index(where)) runs.emplace(file_, *transaction_, where);
      const auto blocks = runs ? runs->remove(row.key()) : 0;
      // Each block is a page, as a row may be. A whole checkpoint counts only rows, because a commit that is written
      // through must fit into one portion.
      if (which != kind::all)
        portion_count_ += blocks + transaction_->value_bytes(where, row.key()).value_or(0) / freed_bytes_per_row;
      if (row.is_erased) {
        transaction_->erase(where, row.key());
      } else if (row.key() > last_key) {
        transaction_->append(where, row.key(), row.value());
      } else {
        transaction_->put(where, row.key(), row.value());
      }
      portion_growth_ += row.value().size();
      if (++portion_count_ < portion_rows_ && portion_growth_ < portion_growth_max) continue;
      portion_count_ = portion_growth_ = 0;
      transaction_->write_redo(between_);
      if (auto written = transaction_->commit(); !written) return written;
      runs.reset();
      begin();
    }
    return {};
  }

  lmdb_context& file_;
  const recent_rows& rows_;
  const recent_rows* later_ = nullptr;
  bool allows_runs_ = false;
  bool splits_values_ = false;
  const redo_point between_;
  std::optional<lmdb_write_transaction> transaction_;
  std::uint64_t portion_rows_ = 0;
  std::uint64_t portion_count_ = 0;
  std::uint64_t portion_growth_ = 0;
};

}  // namespace

result<void> write_checkpoint(lmdb_context& file, const recent_rows& rows, const checkpoint_span& span,
                              bool allows_runs, bool splits_values) {
  checkpoint_writer writer{file, rows, span.between()};
  if (allows_runs) writer.allow_runs();
  if (splits_values) writer.split_values();
  return writer.write(kind::all, portion_rows_max, span.after);
}

result<void> write_checkpoint_in_steps(lmdb_context& file, const recent_rows& rows, const recent_rows& later,
                                       const checkpoint_span& span) {
  if (rows.changes > 0 || later.changes > 0) {
    for (const recent_rows* one : {&rows, &later}) {
      auto written =
          checkpoint_writer{file, *one, span.between()}.write(kind::erased, small_portion_rows, span.between());
      if (!written) return written;
    }
  }
  checkpoint_writer rest{file, rows, span.between()};
  rest.leave_out(later);
  rest.split_values();
  return rest.write(kind::written, small_portion_rows, span.after);
}

}  // namespace hive::persistence
