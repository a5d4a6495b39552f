#include "persistence/lmdb/run_writer.hpp"

#include <algorithm>
#include <utility>

#include "core/tables/keys.hpp"

namespace hive::persistence {
namespace {

constexpr std::size_t leaf_bytes = 4096;
constexpr std::size_t block_bytes_max = page_value_bytes - large_header_bytes;

// Changes go to the B-tree if they rewrite at most `direct_pages` pages, plus one for every `rows_per_direct_page`.
constexpr std::size_t direct_pages = 256;
constexpr std::size_t rows_per_direct_page = 16;
constexpr std::size_t sampled_rows = 256;

/// A run is merged with the newer ones once they have this many times its rows.
constexpr std::uint64_t merge_ratio = 5;
/// The oldest runs are merged once this share of their rows, and the B-tree's, are marks of erased rows.
constexpr std::uint64_t rows_per_mark_min = 4;
/// So that a merge ends before the next one of its size is due.
constexpr std::uint64_t merged_per_added_row = 2;

}  // namespace

/// Appends rows to a run, in the order of their keys.
class run_writer::block_writer {
 public:
  block_writer(const run_blocks& blocks, sorted_run& run) : blocks_(blocks), run_(run) {}

  void add(const run_row& row) {
    if (block_.size() + row.block_bytes() > block_bytes_max) flush();
    last_row_at_ = block_.size();
    row.append_to(block_);
    if (run_.filter) probes_.emplace_back(row.key);
    ++run_.rows;
    if (row.is_erased) ++run_.marks;
  }

  void flush() {
    if (block_.empty()) return;
    if (run_.filter) run_.filter->add(probes_);
    probes_.clear();
    std::string_view last_row = std::string_view{block_}.substr(last_row_at_);
    blocks_.put(run_blocks::key_of(run_.id, run_row::take_from(last_row).key), block_);
    block_.clear();
  }

 private:
  run_blocks blocks_;
  sorted_run& run_;
  std::string block_;
  std::size_t last_row_at_ = 0;
  std::vector<run_filter::probe> probes_;
};

run_writer::run_writer(lmdb_context& file, lmdb_write_transaction& transaction, core::table where)
    : file_(file),
      transaction_(transaction),
      where_(where),
      blocks_{transaction.open_transaction(), &file.run_tree(), transaction.layout()},
      list_(run_list::read(blocks_, file.filters, where)) {}

bool run_writer::are_scattered(std::span<const run_row> rows) const {
  if (rows.size() <= direct_pages) return false;
  if (!std::all_of(rows.begin(), rows.end(), [](const run_row& row) { return row.fits(); })) return false;
  const auto page_of = [this](std::string_view key) {
    std::uintptr_t page = 0;  // behind the last row
    transaction_.scan(where_, key, [&page](std::string_view found, std::string_view) {
      page = reinterpret_cast<std::uintptr_t>(found.data()) / leaf_bytes;
      return false;
    });
    return page;
  };
  // A row costs a page if it is in a run, or on another page than the row before it.
  std::size_t pages = 0;
  for (std::size_t sample = 0; sample < sampled_rows; ++sample) {
    const std::size_t i = 1 + sample * (rows.size() - 1) / sampled_rows;
    if (page_of(rows[i].key) != page_of(rows[i - 1].key) || list_.find(blocks_, rows[i].key)) ++pages;
  }
  return pages * rows.size() / sampled_rows > direct_pages + rows.size() / rows_per_direct_page;
}

void run_writer::add(std::span<const run_row> rows) {
  block_writer writer{blocks_, list_.runs.emplace_back()};
  begin_run(list_.runs.size() - 1, rows.size());
  for (const run_row& row : rows) writer.add(row);
  writer.flush();
  added_ += rows.size();
  store_list();
  const page_access access{file_.damage};
  raise_format(blocks_.transaction, file_.version_table, format_version_with_runs);
}

std::size_t run_writer::remove(std::string_view key) {
  if (list_.runs.empty()) return 0;
  const run_filter::probe probe{key};
  std::size_t changed = 0;
  for (sorted_run& run : list_.runs) {
    const auto block = run.may_have(probe) ? blocks_.from(run.id, key) : std::nullopt;
    if (!block) continue;
    keep_rows(run.id, *block, [&](const run_row& row) {
      if (row.key != key) return true;
      --run.rows;
      if (row.is_erased) --run.marks;
      ++changed;
      return false;
    });
  }
  if (changed != 0) {
    drop_empty_runs();
    store_list();
  }
  return changed;
}

void run_writer::merge(std::uint64_t rows_min) {
  for (std::size_t i = 0; i < list_.runs.size(); ++i) {
    if (list_.runs[i].sources != 0) advance_merge(i, rows_min + merged_per_added_row * added_);
  }
  start_merges();
}

void run_writer::begin_run(std::size_t index, std::uint64_t rows_max) {
  sorted_run& run = list_.runs[index];
  run.id = list_.next_id++;
  run.filter = file_.filters.make(rows_max);
  file_.filters.publish(run.id, run.filter, ::mdb_txn_id(blocks_.transaction));
}

/// Those of a merge stay until it ends.
void run_writer::drop_empty_runs() {
  for (auto run = list_.runs.begin(); run != list_.runs.end();) {
    if (run->rows != 0 || run->sources != 0) {
      run += 1 + run->sources;
    } else {
      file_.filters.forget(run->id);
      run = list_.runs.erase(run);
    }
  }
}

void run_writer::store_list() { blocks_.put(run_list::key_of(where_), list_.serialize()); }

template <class Predicate>
std::size_t run_writer::keep_rows(std::uint64_t run, const run_block& block, const Predicate& is_kept) {
  std::string kept;
  for (std::string_view rest = block.rows; !rest.empty();) {
    const run_row row = run_row::take_from(rest);
    if (is_kept(row)) row.append_to(kept);
  }
  const std::string name = run_blocks::key_of(run, block.bound);
  if (kept.empty()) {
    blocks_.tree->erase(blocks_.transaction, name);
  } else if (kept.size() != block.rows.size()) {
    blocks_.put(name, kept);
  }
  return kept.size();
}

/// Of the runs in [begin, end), none of which is in a merge, those from the result on should be merged.
std::size_t run_writer::first_to_merge(std::size_t begin, std::size_t end) const {
  std::size_t first = end;
  std::uint64_t rows = 0;
  std::uint64_t marks = 0;
  for (std::size_t i = end; i-- > begin;) {
    if (rows >= merge_ratio * list_.runs[i].rows) first = i;
    rows += list_.runs[i].rows;
    marks += list_.runs[i].marks;
  }
  return begin == 0 && marks * rows_per_mark_min > rows + transaction_.size(where_) ? 0 : first;
}

void run_writer::start_merges() {
  std::vector<sorted_run>& runs = list_.runs;
  for (std::size_t begin = 0; begin < runs.size();) {
    std::size_t end = begin;
    while (end < runs.size() && runs[end].sources == 0) ++end;
    if (const std::size_t first = first_to_merge(begin, end); first < end) {
      runs.insert(runs.begin() + static_cast<std::ptrdiff_t>(first),
                  {.sources = static_cast<std::uint32_t>(end - first)});
      begin_run(first, list_.final_rows(first));
      store_list();
      ++end;
    }
    begin = end == runs.size() ? end : end + 1 + runs[end].sources;
  }
}

/// Marks that lie far apart in the B-tree each rewrite a page of it, so a step takes fewer of them.
std::uint64_t run_writer::rows_per_tree_erasure(std::span<const sorted_run> sources) const {
  std::uint64_t marks = 1;
  for (const sorted_run& source : sources) marks += source.marks;
  return std::clamp<std::uint64_t>(transaction_.size(where_) / (rows_per_mark_min * marks), 1, rows_per_direct_page);
}

/// Moves the rows with the smallest keys from the sources to the run at `index`. No key is ever in both, so the runs
/// are valid after each step, and a merge needs no more room than one step.
void run_writer::advance_merge(std::size_t index, std::uint64_t rows_max) {
  sorted_run& target = list_.runs[index];
  const auto sources = std::span{list_.runs}.subspan(index + 1, target.sources);
  run_cursor cursor{blocks_, {}, true};
  for (const sorted_run& source : sources) cursor.add(source.id);
  block_writer writer{blocks_, target};
  const std::uint64_t erasure_rows = rows_per_tree_erasure(sources);
  for (std::uint64_t moved = 0; cursor.row() != nullptr && moved < rows_max; cursor.next()) {
    if (cursor.row()->is_erased && index == 0) {  // only the B-tree is older
      moved += transaction_.erase(where_, cursor.row()->key) ? erasure_rows : 1;
    } else {
      writer.add(*cursor.row());
      ++moved;
    }
  }
  writer.flush();
  const run_row* const next = cursor.row();
  const auto is_left = [next](const run_row& row) { return next != nullptr && row.key >= next->key; };
  for (const sorted_run& source : sources) {
    while (const auto block = blocks_.from(source.id, {})) {
      if (keep_rows(source.id, *block, is_left) != 0) break;
    }
  }
  if (next == nullptr) {
    for (sorted_run& source : sources) source.rows = 0;
    target.sources = 0;
    drop_empty_runs();
  }
  store_list();
}

}  // namespace hive::persistence
