#include "persistence/lmdb/run_upkeep.hpp"

#include <utility>
#include <vector>

#include "persistence/lmdb/lmdb_failure.hpp"
#include "persistence/lmdb/run_writer.hpp"

namespace hive::persistence {
namespace {

constexpr std::chrono::milliseconds filter_loading_max{50};
/// Of each merge, in one transaction.
constexpr std::uint64_t idle_merged_rows = 32'768;

}  // namespace

void run_upkeep::load_filters() { advance(filter_loading_max); }

result<void> run_upkeep::work() {
  auto merged = merge();
  load_filters();
  has_work_ = has_work_ && merged.has_value();
  return merged;
}

result<void> run_upkeep::merge() try {
  lmdb_write_transaction transaction{file_};
  for (const core::table where : tables_with_runs) run_writer{file_, transaction, where}.merge(idle_merged_rows);
  auto written = transaction.commit();
  file_.refresh_pages();
  return written;
} catch (const core::table_error& problem) {
  return error{problem.code(), problem.what(), {}};
} catch (const lmdb::error& problem) {
  return to_failure(problem.code(), "cannot write", file_.file);
}

void run_upkeep::advance(std::chrono::milliseconds time_max) {
  const auto deadline = clock::now() + time_max;
  bool is_merging = false;
  bool are_loaded = true;
  try {
    lmdb::txn_renew(file_.usage_reader);
    const run_blocks blocks{file_.usage_reader, &file_.run_tree()};
    for (const core::table where : tables_with_runs) {
      const run_list list = run_list::read(blocks, file_.filters, where);
      // The newest runs are the smallest, and their filters save as many searches as the others.
      for (std::size_t i = list.runs.size(); i-- > 0;) {
        is_merging = is_merging || list.runs[i].sources != 0;
        are_loaded = are_loaded && (list.runs[i].filter || load_filter(blocks, list, i, deadline));
      }
    }
    has_work_ = is_merging || !are_loaded;
  } catch (const std::runtime_error&) {
    has_work_ = false;  // a read or checkpoint that meets the same damage reports it
  }
  if (are_loaded) {
    run_ = 0;
    filter_.reset();
  }
  lmdb::txn_reset(file_.usage_reader);
}

/// Rows that come to the run between two calls have larger keys than all that it had, so none is missed.
bool run_upkeep::load_filter(const run_blocks& blocks, const run_list& list, std::size_t index,
                             clock::time_point deadline) {
  if (clock::now() >= deadline) return false;
  if (const std::uint64_t id = list.runs[index].id; std::exchange(run_, id) != id) {
    filter_ = file_.filters.make(list.final_rows(index));
    next_key_.clear();
  }
  std::vector<run_filter::probe> keys;
  while (const auto block = blocks.from(run_, next_key_)) {
    keys.clear();
    for (std::string_view rest = block->rows; !rest.empty();) keys.emplace_back(run_row::take_from(rest).key);
    filter_->add(keys);
    next_key_ = std::string{block->bound} + '\0';
    if (clock::now() >= deadline) return false;
  }
  file_.filters.publish(std::exchange(run_, 0), std::move(filter_), ::mdb_txn_id(blocks.transaction));
  return true;
}

}  // namespace hive::persistence
