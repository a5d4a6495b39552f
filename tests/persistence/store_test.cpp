#include "persistence/store.hpp"

#include <sys/stat.h>

#include <atomic>
#include <catch2/catch.hpp>
#include <thread>
#include <vector>

#include "core/tables/keys.hpp"
#include "persistence/recent/redo_log.hpp"
#include "tests/lengths/sized.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence {

using core::key;
using core::table;
using test::temporary_folder;
using testing::options_for;

namespace {

std::unique_ptr<store> open_store(const std::filesystem::path& folder, std::uint64_t map_bytes = 64ULL << 20) {
  auto opened = store::open(options_for(folder, map_bytes));
  if (!opened) throw std::runtime_error{to_string(opened.failure())};
  return std::move(opened).value();
}

unsigned mode_of(const std::filesystem::path& path) {
  struct stat status {};
  REQUIRE(::stat(path.c_str(), &status) == 0);
  return status.st_mode & 0777U;
}

}  // namespace

TEST_CASE("what was committed is there after the store is opened again") {
  const temporary_folder folder;
  {
    const auto opened = open_store(folder.path());
    const auto writer = opened->write();
    for (std::size_t i = 0; i < core::table_count; ++i) writer->put(static_cast<table>(i), "k", std::to_string(i));
    REQUIRE(writer->commit());
  }
  const auto opened = open_store(folder.path());
  const auto reader = opened->read();
  for (std::size_t i = 0; i < core::table_count; ++i) {
    CHECK(reader->get(static_cast<table>(i), "k") == std::to_string(i));
    CHECK(reader->size(static_cast<table>(i)) == 1);
  }
}

TEST_CASE("the folder and its files belong to their owner only") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path() / "a" / "b");
  CHECK(mode_of(folder.path() / "a" / "b") == 0700);
  for (const char* name : {"data.mdb", "lock.mdb", "LOCK"}) CHECK(mode_of(folder.path() / "a" / "b" / name) == 0600);
}

TEST_CASE("a transaction that ends without commit leaves no trace") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  opened->write()->put(table::meta, "k", "v");
  CHECK(opened->read()->get(table::meta, "k") == std::nullopt);
  const auto writer = opened->write();  // the aborted one has let go of the lock
  CHECK(writer->get(table::meta, "k") == std::nullopt);
}

TEST_CASE("a folder that was used and has no data.mdb is refused, not begun anew") {
  const temporary_folder folder;
  open_store(folder.path());
  std::filesystem::remove(folder.path() / "data.mdb");
  const auto opened = store::open(options_for(folder.path()));
  REQUIRE_FALSE(opened);
  CHECK(opened.failure().code == errc::data_loss);
  CHECK(opened.failure().message.find("data.mdb is missing") != std::string::npos);
  CHECK_FALSE(std::filesystem::exists(folder.path() / "data.mdb"));
  // An emptied one is new.
  for (const auto& entry : std::filesystem::directory_iterator(folder.path())) std::filesystem::remove_all(entry);
  CHECK(store::open(options_for(folder.path())));
}

TEST_CASE("a second write transaction is refused while one is open") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto writer = opened->write();
  CHECK_THROWS_AS(opened->write(), core::table_error);
}

TEST_CASE("a transaction that has ended refuses every further use") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto writer = opened->write();
  writer->put(table::meta, "k", "v");
  REQUIRE(writer->commit());
  CHECK_FALSE(writer->commit());
  CHECK_THROWS_AS(writer->put(table::meta, "k", "v"), core::table_error);
  CHECK_THROWS_AS(writer->get(table::meta, "k"), core::table_error);
}

TEST_CASE("a snapshot keeps its state, and any thread may read and end it") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto put = [&](std::string_view value) {
    const auto writer = opened->write();
    writer->put(table::meta, "k", value);
    REQUIRE(writer->commit());
  };
  put("old");
  auto snapshot = opened->read();
  put("new");
  std::string seen;
  std::thread{[&seen, moved = std::move(snapshot)]() mutable {
    seen = moved->get(table::meta, "k").value_or("nothing");
    moved.reset();
  }}.join();
  CHECK(seen == "old");
  CHECK(opened->read()->get(table::meta, "k") == "new");
}

TEST_CASE("readers on other threads see whole commits only, while rows go to the data file") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  std::atomic<bool> is_over{false};
  std::atomic<int> looks{0};
  std::atomic<int> torn{0};
  const auto look = [&] {
    while (!is_over) {
      const auto snapshot = opened->read();
      // Each commit moves the one row of `ready` on, and writes its number into two tables.
      const std::string left{snapshot->get(table::meta, "number").value_or("")};
      std::string rows;
      snapshot->scan(table::ready, "", [&](std::string_view name, std::string_view) {
        rows += name;
        return true;
      });
      const std::string right{snapshot->get(table::counter, "number").value_or("")};
      if (left != right || left != rows) ++torn;
      ++looks;
    }
  };
  std::vector<std::thread> readers;
  for (int i = 0; i < 3; ++i) readers.emplace_back(look);
  std::string before;
  for (std::uint64_t i = 1; i <= hive::test::sized(600U, 3000U) || looks < 1000; ++i) {
    const auto writer = opened->write();
    const std::string number{key{}.u64(i).view()};
    if (!before.empty()) REQUIRE(writer->erase(table::ready, before));
    writer->put(table::ready, number, "");
    writer->put(table::meta, "number", number);
    writer->put(table::counter, "number", number);
    if (i % 7 == 0) continue;  // given up
    REQUIRE(writer->commit());
    before = number;
    if (i % 100 == 0) REQUIRE(opened->checkpoint());
  }
  is_over = true;
  for (auto& one : readers) one.join();
  CHECK(torn == 0);
}

TEST_CASE("too many snapshots at once are refused, and a freed one makes room") {
  const temporary_folder folder;
  auto options = options_for(folder.path());
  options.readers_max = 3;
  auto opened = store::open(options);
  REQUIRE(opened);
  std::vector<std::unique_ptr<read_snapshot>> snapshots;
  for (int i = 0; i < 3; ++i) snapshots.push_back((*opened)->read());
  try {
    snapshots.push_back((*opened)->read());
    FAIL("a fourth snapshot was given");
  } catch (const core::table_error& failure) {
    CHECK(failure.code() == errc::resource_exhausted);
  }
  snapshots.pop_back();
  CHECK((*opened)->read() != nullptr);
}

TEST_CASE("an appended key that is not the largest is put in its place") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto writer = opened->write();
  writer->append(table::event, "b", "1");
  writer->append(table::event, "c", "2");
  writer->append(table::event, "a", "3");
  writer->append(table::event, "c", "4");
  std::string seen;
  writer->scan(table::event, "", [&](std::string_view name, std::string_view value) {
    seen.append(name).append(value);
    return true;
  });
  CHECK(seen == "a3b1c4");
  CHECK(writer->commit());
}

TEST_CASE("keys outside 1 to 511 bytes cannot be put and are never there") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto writer = opened->write();
  const std::string long_key(512, 'k');
  CHECK_THROWS_AS(writer->put(table::meta, "", "v"), core::table_error);
  CHECK_THROWS_AS(writer->put(table::meta, long_key, "v"), core::table_error);
  CHECK(writer->get(table::meta, long_key) == std::nullopt);
  CHECK(writer->get(table::meta, "") == std::nullopt);
  CHECK_FALSE(writer->erase(table::meta, long_key));
  const std::string longest(511, 'k');
  writer->put(table::meta, longest, "v");
  CHECK(writer->get(table::meta, longest) == "v");
  REQUIRE(writer->commit());
}

TEST_CASE("an exception of a visitor passes through a scan and the transaction lives on") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto writer = opened->write();
  writer->put(table::meta, "k", "v");
  CHECK_THROWS_AS(writer->scan(table::meta, "", [](auto, auto) -> bool { throw std::runtime_error{"no"}; }),
                  std::runtime_error);
  CHECK(writer->commit());
}

TEST_CASE("a commit counts once, and one without changes does not count") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  CHECK(opened->figures().commits == 0);
  REQUIRE(opened->write()->commit());
  CHECK(opened->figures().commits == 0);
  const auto writer = opened->write();
  writer->put(table::meta, "k", "v");
  REQUIRE(writer->commit());
  CHECK(opened->figures().commits == 1);
}

TEST_CASE("used bytes grow with what is stored and shrink when it is erased") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto before = opened->figures();
  const std::string value(8000, 'x');
  {
    const auto writer = opened->write();
    for (std::uint64_t i = 0; i < 1000; ++i) writer->append(table::event, key{}.u64(i), value);
    REQUIRE(writer->commit());
  }
  REQUIRE(opened->checkpoint());
  const auto full = opened->figures();
  CHECK(full.used_bytes > before.used_bytes + 8'000'000);
  CHECK(full.file_bytes >= 8'000'000);
  {
    const auto writer = opened->write();
    for (std::uint64_t i = 0; i < 1000; ++i) REQUIRE(writer->erase(table::event, key{}.u64(i)));
    REQUIRE(writer->commit());
  }
  REQUIRE(opened->checkpoint());
  const auto empty = opened->figures();
  CHECK(empty.used_bytes < before.used_bytes + 200'000);
  CHECK(empty.free_pages * empty.page_bytes > 7'500'000);
  CHECK(empty.file_bytes >= full.file_bytes);  // the file keeps its pages
}

TEST_CASE("what the state takes is less as soon as rows are erased, and is without the log of a cluster") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path());
  const auto before = opened->state_bytes();
  const auto change = [&](table where, bool is_put) {
    const auto writer = opened->write();
    for (std::uint64_t i = 0; i < 100; ++i) {
      if (is_put) writer->append(where, key{}.u64(i), std::string(8000, 'x'));
      if (!is_put) writer->erase(where, key{}.u64(i));
    }
    REQUIRE(writer->commit());
  };
  change(table::event, true);
  REQUIRE(opened->checkpoint());
  CHECK(opened->state_bytes() > before + 800'000);
  change(table::event, false);
  CHECK(opened->state_bytes() < before + 100'000);
  REQUIRE(opened->checkpoint());
  CHECK(opened->state_bytes() < before + 100'000);
  change(table::log, true);
  REQUIRE(opened->checkpoint());
  CHECK(opened->state_bytes() < before + 100'000);
  CHECK(opened->figures().used_bytes > before + 800'000);
}

TEST_CASE("the figures are the same after the store is opened again") {
  const temporary_folder folder;
  storage_figures before;
  {
    const auto opened = open_store(folder.path());
    for (std::uint64_t round = 0; round < 20; ++round) {
      const auto writer = opened->write();
      for (std::uint64_t i = 0; i < 100; ++i) writer->put(table::task_spec, key{}.u64(i * 20 + round), "some text");
      if (round > 0) writer->erase(table::task_spec, key{}.u64(round - 1));
      REQUIRE(writer->commit());
    }
    REQUIRE(opened->checkpoint());
    before = opened->figures();
  }
  const auto opened = open_store(folder.path());
  CHECK(opened->figures().used_bytes == before.used_bytes);
}

TEST_CASE("a copy has the same entries, takes less room and opens as a store") {
  const temporary_folder folder;
  const auto opened = open_store(folder.path() / "store");
  {
    const auto writer = opened->write();
    for (std::uint64_t i = 0; i < 2000; ++i) writer->append(table::event, key{}.u64(i), std::string(2000, 'x'));
    REQUIRE(writer->commit());
  }
  {
    const auto writer = opened->write();
    for (std::uint64_t i = 0; i < 1990; ++i) writer->erase(table::event, key{}.u64(i));
    REQUIRE(writer->commit());
  }
  const auto held = opened->write();  // a writer in between does not block the copy
  held->put(table::meta, "k", "not committed");
  const auto target = folder.path() / "copy";
  REQUIRE(persistence::testing::copy_to(*opened, target));
  CHECK(std::filesystem::file_size(target / "data.mdb") < 300'000);
  const auto copy = open_store(target);
  CHECK(copy->read()->size(table::event) == 10);
  CHECK(copy->read()->get(table::meta, "k") == std::nullopt);
  const auto writer = copy->write();
  writer->put(table::meta, "k", "v");
  CHECK(writer->commit());
}

TEST_CASE("a commit of large rows goes straight to the data file, unless the writer must not wait for that") {
  const temporary_folder folder;
  auto options = options_for(folder.path());
  options.writes_through = GENERATE(true, false);
  const auto opened = store::open(options);
  REQUIRE(opened);
  const auto writer = (*opened)->write();
  writer->put(table::task_payload, "large", std::string(1 << 20, '1'));
  REQUIRE(writer->commit());
  std::size_t batches = 0;
  REQUIRE(visit_batches(folder.path(), [&](const logged_batch&) { ++batches; }));
  CHECK(batches == (options.writes_through ? 0 : 1));
}

TEST_CASE("a checkpoint comes early after 2 MiB of large rows") {
  const temporary_folder folder;
  auto options = options_for(folder.path(), 4ULL << 30);
  options.writes_through = false;
  options.checkpoint_interval = std::chrono::hours{1};
  const auto opened = store::open(options).value();
  const auto writer = opened->write();
  for (const char* key : {"a", "b", "c"}) writer->put(table::event, key, std::string(800'000, 'x'));
  REQUIRE(writer->commit());
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds{30};
  while (opened->figures().recent_bytes != 0 && std::chrono::steady_clock::now() < end) std::this_thread::yield();
  CHECK(opened->figures().recent_bytes == 0);
}

TEST_CASE("a checkpoint comes early once 1/256 of the room has been written or erased") {
  const temporary_folder folder;
  auto options = options_for(folder.path(), 256ULL << 20);
  options.writes_through = false;
  options.checkpoint_interval = std::chrono::hours{1};
  const auto opened = store::open(options).value();
  const auto change = [&](const auto& body) {
    const auto writer = opened->write();
    body(*writer);
    REQUIRE(writer->commit());
  };
  const auto reaches_file = [&] {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds{30};
    while (opened->figures().recent_bytes != 0 && std::chrono::steady_clock::now() < end) std::this_thread::yield();
    return opened->figures().recent_bytes == 0;
  };
  change([](write_transaction& tables) { tables.put(table::event, "a", std::string(750'000, 'x')); });
  CHECK(opened->figures().recent_bytes > 750'000);
  change([](write_transaction& tables) { tables.put(table::event, "b", std::string(750'000, 'x')); });
  CHECK(reaches_file());
  change([](write_transaction& tables) {
    tables.erase(table::event, "a");
    tables.erase(table::event, "b");
    tables.put(table::event, "c", "");
  });
  CHECK(reaches_file());
}

TEST_CASE("a commit waits for the data file while memory holds more than 256 MiB") {
  const temporary_folder folder;
  auto options = options_for(folder.path());
  options.map_bytes_max = 1ULL << 30;
  options.writes_through = false;
  const auto opened = store::open(options);
  REQUIRE(opened);
  for (const int rows : {257, 1}) {
    const auto writer = (*opened)->write();
    for (int i = 0; i < rows; ++i)
      writer->put(table::task_payload, std::to_string(rows + i), std::string(1 << 20, '1'));
    REQUIRE(writer->commit());
  }
  CHECK((*opened)->figures().recent_bytes < 2 << 20);
  CHECK((*opened)->read()->size(table::task_payload) == 258);
}

}  // namespace hive::persistence
