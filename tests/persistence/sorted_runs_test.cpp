// Scattered changes of the idempotency keys, which checkpoints write as sorted runs.
#include <lmdb++.h>
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <chrono>
#include <random>
#include <set>
#include <thread>

#include "core/tables/bounded_visitor.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/memory_tables.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "persistence/lmdb/run_writer.hpp"
#include "persistence/recent/overlay.hpp"
#include "persistence/store.hpp"
#include "tests/lengths/sized.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence {
namespace {

/// A store whose table of keys has about a thousand pages, and a model of it.
class scattered_store {
 public:
  static constexpr core::table where = core::table::idempotency;
  static constexpr unsigned key_count = 40'000;

  explicit scattered_store(unsigned seed = 1, std::uint64_t map_bytes = 2ULL << 30U)
      : random_(seed), options_(testing::options_for(folder.path() / "data", map_bytes)) {
    options_.checkpoint_interval = std::chrono::hours{1};
    reopen();
    const auto writer = opened->write();
    for (unsigned i = 0; i < key_count; i += 4) put(*writer, key_of(i), 250);
    REQUIRE(writer->commit());
    REQUIRE(opened->checkpoint());
  }

  void reopen(bool maintains_runs = true) {
    opened.reset();
    options_.maintains_runs = maintains_runs;
    opened = store::open(options_).value();
  }
  unsigned pick(unsigned count) { return static_cast<unsigned>(random_() % count); }
  static std::string key_of(unsigned number) { return std::to_string(number) + std::string(number % 7 * 30, 'k'); }
  std::string some_key() { return key_of(pick(key_count)); }

  /// One commit. A value of 255 bytes or more does not fit into a run.
  result<void> change(unsigned count, unsigned erased_percent, unsigned value_bytes_max = 254) {
    const auto writer = opened->write();
    change(*writer, count, erased_percent, value_bytes_max);
    return writer->commit();
  }
  void change(core::table_transaction& writer, unsigned count, unsigned erased_percent,
              unsigned value_bytes_max = 254) {
    for (unsigned i = 0; i < count; ++i) {
      const std::string name = some_key();
      if (pick(100) >= erased_percent) {
        put(writer, name, pick(value_bytes_max + 1));
      } else if (writer.erase(where, name) != model.erase(where, name)) {
        FAIL("the store and the model disagree about " << name);
      }
    }
  }
  /// Of the keys that it began with, in one commit. Its checkpoint begins a merge.
  void erase_most() {
    const auto writer = opened->write();
    for (unsigned i = 0; i < key_count; i += 4) {
      if (i % 20 == 0) continue;
      writer->erase(where, key_of(i));
      model.erase(where, key_of(i));
    }
    REQUIRE(writer->commit());
  }
  void erase_all() {
    for (unsigned first = 0; first < 20; ++first) {
      const auto writer = opened->write();
      for (unsigned i = first; i < key_count; i += 20) {
        writer->erase(where, key_of(i));
        model.erase(where, key_of(i));
      }
      REQUIRE(writer->commit());
      if (const auto written = opened->checkpoint(); !written) FAIL(to_string(written.failure()));
    }
  }

  using rows = std::vector<std::pair<std::string, std::string>>;
  static rows scanned(const core::table_reader& tables, std::string_view start, bool is_ascending, std::size_t count) {
    rows found;
    const auto add = [&](std::string_view name, std::string_view value) {
      found.emplace_back(name, value);
      return found.size() < count;
    };
    is_ascending ? tables.scan(where, start, add) : tables.scan_back(where, start, add);
    return found;
  }
  void expect_samples(const core::table_reader& tables, const core::memory_tables& expected) {
    unsigned wrong = 0;
    for (int i = 0; i < 300; ++i) {
      const std::string name = some_key();
      if (tables.get(where, name) != expected.get(where, name)) ++wrong;
      if (i < 20 && scanned(tables, name, i % 2 == 0, 50) != scanned(expected, name, i % 2 == 0, 50)) ++wrong;
    }
    REQUIRE(wrong == 0);
  }
  void expect_all(const core::table_reader& tables) const {
    for (const bool is_ascending : {true, false})
      REQUIRE((scanned(tables, {}, is_ascending, SIZE_MAX) == scanned(model, {}, is_ascending, SIZE_MAX)));
    REQUIRE(tables.size(where) == model.size(where));
  }
  /// The id of LMDB's latest transaction.
  [[nodiscard]] std::size_t last_transaction() const {
    auto env = lmdb::env::create();
    env.open(options_.folder.c_str(), MDB_RDONLY | MDB_NOLOCK, 0600);
    MDB_envinfo info{};
    lmdb::env_info(env, &info);
    return info.me_last_txnid;
  }
  void wait_until_used_bytes_below(std::uint64_t bytes) const {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{30};
    while (opened->figures().used_bytes >= bytes) {
      REQUIRE(std::chrono::steady_clock::now() < deadline);
      std::this_thread::sleep_for(std::chrono::milliseconds{5});  // sleep-allowed: polls until a deadline
    }
  }
  /// Closes the store. Whether the table has ever had a sorted run.
  bool has_had_runs() {
    opened.reset();
    auto env = lmdb::env::create();
    env.set_max_dbs(1);
    env.open(options_.folder.c_str(), 0, 0600);
    auto transaction = lmdb::txn::begin(env);
    return lmdb::dbi::open(transaction, "sorted_run.checked").size(transaction) != 0;
  }
  /// Starts again from a file as release 1.2.0 wrote it: its rows and its sorted run have no checksums.
  void start_without_checksums() {
    opened.reset();
    std::filesystem::remove_all(options_.folder);
    std::filesystem::create_directory(options_.folder);
    {
      const auto file = lmdb_file::open(options_).value();
      lmdb_write_transaction older{file->context()};
      REQUIRE(older.layout() == row_layout::plain);
      for (const auto& [name, value] : scanned(model, {}, true, SIZE_MAX)) older.put(where, name, value);
      std::set<std::string> names;
      for (unsigned i = 1; i < key_count; i += 20) names.insert(key_of(i));
      std::vector<run_row> run;
      for (const std::string& name : names) {
        run.push_back({name, "old"});
        model.put(where, name, "old");
      }
      run_writer{file->context(), older, where}.add(run);
      REQUIRE(older.commit());
    }
    reopen();
  }

  test::temporary_folder folder;
  std::unique_ptr<store> opened;
  core::memory_tables model;

 private:
  void put(core::table_transaction& writer, const std::string& name, std::size_t value_bytes) {
    const std::string value(value_bytes, static_cast<char>(pick(256)));
    writer.put(where, name, value);
    model.put(where, name, value);
  }

  std::mt19937 random_;
  store_options options_;
};

}  // namespace

TEST_CASE("a table with sorted runs behaves as an ordered map, over merges, snapshots, restarts and copies") {
  scattered_store on{GENERATE(range(1U, hive::test::sized(2U, 3U)))};
  for (int round = 0; round < 70; ++round) {
    CAPTURE(round);
    auto snapshot = on.opened->read();
    const auto before = round % 8 == 0 ? std::optional{on.model} : std::nullopt;
    const unsigned count = on.pick(5) == 0 ? 1 + on.pick(200) : 600 + on.pick(1'500);
    REQUIRE(on.change(count, round < 45 ? 20 : 85, on.pick(12) == 0 ? 400 : 254));
    REQUIRE(on.opened->checkpoint());
    if (before) on.expect_samples(*snapshot, *before);
    snapshot.reset();
    if (on.pick(10) == 0) on.reopen();
    on.expect_samples(*on.opened->read(), on.model);
    if (round % 23 == 22) on.expect_all(*on.opened->read());
  }
  REQUIRE(persistence::testing::copy_to(*on.opened, on.folder.path() / "copy"));
  on.expect_all(*store::open(testing::options_for(on.folder.path() / "copy")).value()->read());
  CHECK(on.has_had_runs());
}

TEST_CASE("scattered keys rewrite few pages") {
  scattered_store on;
  REQUIRE(on.change(2'000, 0));
  REQUIRE(on.opened->checkpoint());
  CHECK(on.opened->figures().free_pages < 30);
  CHECK(on.has_had_runs());
}

TEST_CASE("a sorted run without checksums is read, and merged with newer ones") {
  scattered_store on;
  on.start_without_checksums();
  on.expect_all(*on.opened->read());
  for (int round = 0; round < 8; ++round) {
    REQUIRE(on.change(1'500, 30));
    REQUIRE(on.opened->checkpoint());
    on.expect_samples(*on.opened->read(), on.model);
  }
  on.reopen();
  on.expect_all(*on.opened->read());
}

TEST_CASE("a large value that is written through stays one transaction when keys leave the sorted runs") {
  scattered_store on;
  const auto commit = [&on](const auto& change) {
    const auto writer = on.opened->write();
    change(*writer);
    REQUIRE(writer->commit());
  };
  commit([](core::table_transaction& tables) {
    for (unsigned i = 1; i < scattered_store::key_count; i += 20)
      tables.put(scattered_store::where, scattered_store::key_of(i), "new");
  });
  REQUIRE(on.opened->checkpoint());
  const std::size_t before = on.last_transaction();
  // Just under the rows of one portion of a checkpoint.
  commit([](core::table_transaction& tables) {
    for (unsigned i = 0; i < 200; ++i) tables.erase(scattered_store::where, scattered_store::key_of(1 + 20 * i));
    for (std::uint64_t i = 0; i < 49'700; ++i) tables.put(core::table::task_result, core::key{}.u64(i), "");
  });
  REQUIRE(on.last_transaction() == before);
  commit([](core::table_transaction& tables) {
    tables.put(core::table::task_payload, core::key{}.u64(1), std::string(1U << 20U, 'x'));
  });
  CHECK(on.last_transaction() == before + 1);
}

TEST_CASE("ascending keys, and a few scattered ones, make no sorted run") {
  scattered_store on;
  REQUIRE(on.change(200, 50));
  REQUIRE(on.opened->checkpoint());
  {
    const auto writer = on.opened->write();
    for (unsigned i = 0; i < 5'000; ++i) writer->put(on.where, core::key{}.bytes("5 ").u32(i), "value");
    REQUIRE(writer->commit());
  }
  CHECK_FALSE(on.has_had_runs());
}

TEST_CASE("an idle store gives back the room of erased keys, also after its map was full") {
  const bool fills_map = GENERATE(false, true);
  scattered_store on{1, fills_map ? 24ULL << 20U : 256ULL << 20U};
  for (int round = 0; round < 15; ++round) {
    REQUIRE(on.change(1'500, 0));
    REQUIRE(on.opened->checkpoint());
  }
  for (std::uint64_t number = 0; fills_map; ++number) {
    const auto writer = on.opened->write();
    for (std::uint64_t i = 0; i < 30; ++i)
      writer->put(core::table::event, core::key{}.u64(number).u64(i), std::string(3'000, 'e'));
    if (!writer->commit()) break;
  }
  const std::uint64_t used_bytes = on.opened->figures().used_bytes;
  on.erase_all();
  on.wait_until_used_bytes_below(used_bytes - (4ULL << 20U));
  on.expect_all(*on.opened->read());
}

TEST_CASE("an idle store finishes a merge that a written-through commit began") {
  scattered_store on;
  const std::uint64_t used_bytes = on.opened->figures().used_bytes;
  on.erase_most();
  {
    const auto writer = on.opened->write();
    writer->put(core::table::task_payload, core::key{}.u64(1), std::string(128U << 10U, 'x'));
    REQUIRE(writer->commit());
  }
  REQUIRE(on.opened->figures().recent_bytes == 0);
  on.wait_until_used_bytes_below(used_bytes);
  CHECK(on.has_had_runs());
}

TEST_CASE("a store that is opened briefly leaves a merge to the next one") {
  scattered_store on;
  const std::uint64_t used_bytes = on.opened->figures().used_bytes;
  on.erase_most();
  on.reopen(/*maintains_runs=*/false);
  const std::size_t before = on.last_transaction();
  on.expect_all(*on.opened->read());
  CHECK(on.last_transaction() == before);
  REQUIRE(on.change(10, 50));
  REQUIRE(on.opened->checkpoint());
  CHECK(on.opened->figures().used_bytes > used_bytes);

  on.reopen();
  on.wait_until_used_bytes_below(used_bytes);
  on.expect_all(*on.opened->read());
}

TEST_CASE("a bounded scan stops at the first mark of an erased row beyond its range") {
  constexpr core::table where = core::table::task_label;
  constexpr std::uint64_t hashes = 10'000;
  constexpr std::uint64_t wanted = 5'000;
  const bool is_ascending = GENERATE(false, true);
  const bool is_in_run = GENERATE(false, true);
  scattered_store on;
  const auto row_of = [](std::uint64_t hash) { return core::key{}.u64(hash).u64(1); };
  auto writer = on.opened->write();
  for (std::uint64_t hash = 0; hash < hashes; ++hash) writer->put(where, row_of(hash), std::string(1'000, 'v'));
  REQUIRE(writer->commit());
  REQUIRE(on.opened->checkpoint());
  writer = on.opened->write();
  for (std::uint64_t hash = wanted - 1'000; hash < wanted + 1'000; ++hash) writer->erase(where, row_of(hash));
  writer->put(where, core::key{}.u64(wanted).u64(2), "");
  REQUIRE(writer->commit());
  if (is_in_run) REQUIRE(on.opened->checkpoint());

  writer = on.opened->write();
  writer->put(where, core::key{}.u64(wanted).u64(2), "newer");
  overlay above{*writer};
  above.put(where, core::key{}.u64(wanted).u64(2), "newest");
  const auto snapshot = on.opened->read();
  for (const core::table_reader* tables :
       std::array<const core::table_reader*, 3>{snapshot.get(), writer.get(), &above}) {
    std::vector<std::uint64_t> found;
    std::vector<std::uint64_t> outside;
    const core::bounded_visitor visit{[&](std::string_view row) {
                                        if (core::read_u64(row, 0) == wanted) return true;
                                        outside.push_back(core::read_u64(row, 0));
                                        return false;
                                      },
                                      [&](std::string_view row, std::string_view) {
                                        found.push_back(core::read_u64(row, 8));
                                        return true;
                                      }};
    is_ascending ? tables->scan(where, core::key{}.u64(wanted), visit)
                 : tables->scan_back(where, core::key{}.u64(wanted).u64(9), visit);
    CHECK(found == std::vector<std::uint64_t>{2});
    // While the mark is in memory, the file still has the row.
    CHECK(outside == std::vector<std::uint64_t>(is_in_run ? 1 : 2, is_ascending ? wanted + 1 : wanted - 1));
  }
}

TEST_CASE("scattered changes that only the redo log has come back above the sorted runs") {
  scattered_store on;
  for (int round = 0; round < 8; ++round) {
    REQUIRE(on.change(1'500, 30));
    REQUIRE(on.opened->checkpoint());
  }
  on.opened.reset();
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    on.reopen();
    ::_exit(on.change(1'500, 30) ? 0 : 1);
  }
  int status = -1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(status == 0);
  core::memory_tables same_changes = on.model;
  on.change(same_changes, 1'500, 30);
  on.reopen();
  on.expect_all(*on.opened->read());
}

}  // namespace hive::persistence
