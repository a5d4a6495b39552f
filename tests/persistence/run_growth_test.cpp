// How large sorted runs get, and how much one step of a merge writes. Checkpoints are written directly, without a
// store's thread, so the counts are the same in every run of a test.
#include <catch2/catch.hpp>
#include <deque>
#include <random>

#include "core/tables/keys.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "persistence/lmdb/run_upkeep.hpp"
#include "persistence/recent/checkpoint.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence {
namespace {

/// What the file and the memory hold for a table.
struct key_footprint {
  std::uint64_t rows = 0;  // in the B-tree and the runs, marks included
  std::uint64_t marks = 0;
  std::uint64_t runs = 0;
  std::uint64_t filter_bytes = 0;
  std::uint64_t file_bytes = 0;  // free pages included

  void raise_to(const key_footprint& other) {
    for (const auto field : {&key_footprint::rows, &key_footprint::marks, &key_footprint::runs,
                             &key_footprint::filter_bytes, &key_footprint::file_bytes})
      this->*field = std::max(this->*field, other.*field);
  }
};

/// A data file with random keys, of which the oldest are purged first.
class aging_keys {
 public:
  static constexpr core::table where = core::table::idempotency;
  static constexpr std::size_t row_bytes = 160;

  aging_keys()
      : file_(lmdb_file::open(testing::options_for(folder_.path(), 512ULL << 20U)).value()), upkeep_(context()) {}

  void checkpoint(std::size_t added, std::size_t purged) {
    memtable changes;
    recent_rows rows;
    changes.begin();
    for (std::size_t i = 0; i < purged; ++i, live_.pop_front()) changes.mark_erased(rows, where, live_.front());
    for (std::size_t i = 0; i < added; ++i) {
      live_.emplace_back(core::key{}.u64(random_()).u64(random_()).view());
      changes.put(rows, where, live_.back(), std::string(row_bytes - live_.back().size(), 'v'));
    }
    REQUIRE(write_checkpoint(context(), rows, {}, true));
  }
  /// One step of an idle store. False if there was nothing to do.
  bool work() {
    upkeep_.look_for_work();
    if (!upkeep_.has_work()) return false;
    REQUIRE(upkeep_.work());
    return true;
  }

  /// Counts the rows in the blocks, instead of trusting the list of runs.
  key_footprint footprint() {
    const lmdb_write_transaction transaction{context()};
    const run_blocks blocks{transaction.open_transaction(), &context().run_tree()};
    key_footprint found{.rows = transaction.size(where),
                        .runs = run_list::read(blocks, context().filters, where).runs.size(),
                        .filter_bytes = context().filters.words() * sizeof(std::uint64_t),
                        .file_bytes = (context().pages.used + context().pages.free) * file_->page_bytes()};
    row_cursor cursor{blocks.transaction, *blocks.tree};
    joined_values memory;
    for (bool is_there = cursor.seek({}); is_there; is_there = cursor.next()) {
      if (cursor.key().size() == 1) continue;  // the list
      for (std::string_view rest = cursor.value(memory); !rest.empty(); ++found.rows)
        found.marks += run_row::take_from(rest).is_erased ? 1U : 0U;
    }
    return found;
  }
  std::uint64_t tree_rows() { return lmdb_write_transaction{context()}.size(where); }
  void expect_live_keys() {
    std::vector<std::string> found;
    lmdb_snapshot{context()}.scan(where, {}, [&found](std::string_view name, std::string_view) {
      found.emplace_back(name);
      return true;
    });
    std::vector<std::string> expected(live_.begin(), live_.end());
    std::sort(expected.begin(), expected.end());
    REQUIRE((found == expected));
  }

 private:
  lmdb_context& context() { return file_->context(); }

  test::temporary_folder folder_;
  std::unique_ptr<lmdb_file> file_;
  run_upkeep upkeep_;
  std::mt19937_64 random_{1};  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  std::deque<std::string> live_;
};

}  // namespace

TEST_CASE_METHOD(aging_keys, "sorted runs and their filters stay flat while keys are purged as fast as they arrive") {
  constexpr std::size_t step = 800;
  constexpr std::size_t steps_per_lifetime = 25;
  constexpr std::size_t live = step * steps_per_lifetime;
  for (std::size_t i = 0; i < steps_per_lifetime; ++i) checkpoint(step, 0);
  std::array<key_footprint, 2> peaks{};
  for (key_footprint& peak : peaks) {
    for (std::size_t i = 0; i < 3 * steps_per_lifetime; ++i) {
      checkpoint(step, step);
      if (i % 2 == 0) peak.raise_to(footprint());
    }
    CHECK(peak.marks > step);
    CHECK(peak.marks < live);
    CHECK(peak.rows < live * 5 / 2);
    CHECK(peak.runs < 20);
    CHECK(peak.filter_bytes < 10 * live);
    CHECK(peak.file_bytes < 3 * live * row_bytes);
  }
  CHECK(peaks[1].rows < peaks[0].rows * 11 / 10);
  CHECK(peaks[1].filter_bytes < peaks[0].filter_bytes * 11 / 10);
  CHECK(peaks[1].file_bytes < peaks[0].file_bytes * 11 / 10);
  expect_live_keys();
}

TEST_CASE_METHOD(aging_keys, "the runs of a burst and their filters are gone once a slow purge has taken their keys") {
  checkpoint(10'000, 0);
  for (int i = 0; i < 3; ++i) checkpoint(1'000, 0);
  REQUIRE(footprint().runs == 3);
  for (int i = 0; i < 52; ++i) checkpoint(0, 250);
  const key_footprint left = footprint();
  CHECK(left.rows == 0);
  CHECK(left.runs == 0);
  CHECK(left.filter_bytes == 0);
}

TEST_CASE_METHOD(aging_keys, "a step of a merge erases fewer rows of the B-tree if they lie far apart") {
  constexpr std::size_t tree = 100'000;
  constexpr std::size_t purged = 6 * 600;
  checkpoint(tree, 0);
  for (int i = 0; i < 6; ++i) checkpoint(0, purged / 6);
  REQUIRE(tree_rows() == tree);
  checkpoint(0, 0);
  CHECK(tree_rows() < tree);
  CHECK(tree_rows() > tree - purged / 4);
  while (work()) {
  }
  CHECK(tree_rows() == tree - purged);
  CHECK(footprint().runs == 0);
}

}  // namespace hive::persistence
