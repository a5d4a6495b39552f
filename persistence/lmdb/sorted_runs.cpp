#include "persistence/lmdb/sorted_runs.hpp"

#include <algorithm>

#include "core/tables/keys.hpp"
#include "persistence/lmdb/row_cursor.hpp"

namespace hive::persistence {
namespace {

constexpr std::size_t run_id_bytes = 8;
constexpr std::size_t run_record_bytes = 28;
/// In the place of a value's size.
constexpr std::size_t erased_size = UINT8_MAX;

/// The rows of this tree are never split, so the view is into the file.
std::string_view stored_value(const row_cursor& cursor) {
  joined_values unused;
  return cursor.value(unused);
}

/// The first row from `at` on, or the one before that, if it is a block of this run.
std::optional<run_block> seek_block(const run_blocks& blocks, std::uint64_t run, std::string_view at, bool is_before) {
  row_cursor cursor{blocks.transaction, *blocks.tree};
  const bool is_there = is_before ? cursor.seek_before(at) : cursor.seek(at);
  if (!is_there || core::read_u64(cursor.key(), 0) != run) return std::nullopt;
  return run_block{cursor.key().substr(run_id_bytes), stored_value(cursor)};
}

}  // namespace

void run_row::append_to(std::string& block) const {
  block += static_cast<char>(key.size());
  block += static_cast<char>(is_erased ? erased_size : value.size());
  block += key;
  block += value;
}

run_row run_row::take_from(std::string_view& block) {
  const std::size_t key_bytes = core::read_number(block, 0, 1);
  const std::size_t size = core::read_number(block, 1, 1);
  const std::size_t value_bytes = size == erased_size ? 0 : size;
  if (block.size() < 2 + key_bytes + value_bytes) lmdb::error::raise("a sorted run", MDB_CORRUPTED);
  const run_row row{block.substr(2, key_bytes), block.substr(2 + key_bytes, value_bytes), size == erased_size};
  block.remove_prefix(row.block_bytes());
  return row;
}

std::string run_blocks::key_of(std::uint64_t run, std::string_view bound) {
  // No bound is longer than 255 bytes, so 256 decide every comparison.
  return std::string{core::key{}.u64(run).view()}.append(bound.substr(0, UINT8_MAX + 1));
}

std::optional<run_block> run_blocks::from(std::uint64_t run, std::string_view key) const {
  return seek_block(*this, run, key_of(run, key), false);
}

std::optional<run_block> run_blocks::before(std::uint64_t run, std::string_view key) const {
  return seek_block(*this, run, key_of(key.empty() ? run + 1 : run, key), true);
}

run_list run_list::read(const run_blocks& blocks, const run_filters& filters, core::table where) {
  row_cursor cursor{blocks.transaction, *blocks.tree};
  if (!cursor.find(key_of(where))) return {std::uint64_t{static_cast<std::uint8_t>(where)} << 56U, {}};
  const std::string_view row = stored_value(cursor);
  if (row.size() % run_record_bytes != run_id_bytes) lmdb::error::raise("a list of sorted runs", MDB_CORRUPTED);
  run_list list{core::read_u64(row, 0), {}};
  for (std::size_t at = run_id_bytes; at < row.size(); at += run_record_bytes) {
    const std::uint64_t id = core::read_u64(row, at);
    const std::uint32_t sources = core::read_u32(row, at + 24);
    if (sources >= (row.size() - at) / run_record_bytes) lmdb::error::raise("a list of sorted runs", MDB_CORRUPTED);
    list.runs.push_back({id, core::read_u64(row, at + 8), core::read_u64(row, at + 16), sources,
                         filters.find(id, ::mdb_txn_id(blocks.transaction))});
  }
  return list;
}

std::string run_list::serialize() const {
  std::string row{core::key{}.u64(next_id).view()};
  for (const sorted_run& run : runs)
    row += core::key{}.u64(run.id).u64(run.rows).u64(run.marks).u32(run.sources).view();
  return row;
}

std::optional<run_row> run_list::find(const run_blocks& blocks, std::string_view key) const {
  if (runs.empty()) return std::nullopt;
  const run_filter::probe probe{key};
  for (const sorted_run& run : runs) {
    if (run.filter) run.filter->prefetch(probe);
  }
  for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
    if (!run->may_have(probe)) continue;
    std::string_view rest = blocks.from(run->id, key).value_or(run_block{}).rows;
    while (!rest.empty()) {
      const run_row row = run_row::take_from(rest);
      const int order = row.key.compare(key);
      if (order == 0) return row;
      if (order > 0) break;
    }
  }
  return std::nullopt;
}

std::uint64_t run_list::final_rows(std::size_t index) const {
  const sorted_run& run = runs[index];
  std::uint64_t rows = run.sources == 0 ? run.rows : 0;
  // The merge of the oldest runs drops their marks.
  for (std::size_t i = 1; i <= run.sources; ++i)
    rows += runs[index + i].rows - (index == 0 ? runs[index + i].marks : 0);
  return rows;
}

void run_cursor::add(std::uint64_t run) {
  part& one = parts_.emplace_back();
  one.run = run;
  auto block = is_ascending_ || !start_.empty() ? blocks_.from(run, start_) : std::nullopt;
  if (!block && !is_ascending_) block = blocks_.before(run, {});
  load(one, block);
  if (!start_.empty())
    std::erase_if(one.rows, [this](const run_row& row) { return (row.key < start_) == is_ascending_; });
  if (block) refill(one);
  consider(one);
}

void run_cursor::next() {
  part& taken = *first_;
  const std::string_view key = taken.rows.back().key;
  for (part& one : parts_) {
    if (&one == &taken || one.rows.empty() || one.rows.back().key != key) continue;
    one.rows.pop_back();
    refill(one);
  }
  taken.rows.pop_back();
  refill(taken);
  first_ = nullptr;
  for (part& one : parts_) consider(one);
}

void run_cursor::load(part& one, const std::optional<run_block>& block) const {
  if (!block) return;
  one.bound = block->bound;
  one.block = block->rows;
  for (std::string_view rest = one.block; !rest.empty();) one.rows.push_back(run_row::take_from(rest));
  if (is_ascending_) std::reverse(one.rows.begin(), one.rows.end());
}

void run_cursor::refill(part& one) const {
  if (!one.rows.empty()) return;
  load(one, is_ascending_ ? blocks_.from(one.run, one.bound + '\0') : blocks_.before(one.run, one.bound));
}

/// Of equal keys, the later part's wins.
void run_cursor::consider(part& one) {
  if (!one.rows.empty() && (first_ == nullptr || !precedes(row()->key, one.rows.back().key))) first_ = &one;
}

}  // namespace hive::persistence
