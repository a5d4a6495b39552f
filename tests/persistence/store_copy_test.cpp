#include <catch2/catch.hpp>

#include "tests/persistence/numbered_rows.hpp"

namespace hive::persistence {

using testing::numbered_rows;

TEST_CASE("a copy has the state of its beginning, and its last 8 MiB can be read again") {
  numbered_rows rows;
  rows.put(0, 100, 100'000);
  const auto copy = rows.tables->open_copy().value();
  rows.erase(0, 50);
  rows.put(100, 50, 100'000);
  CHECK(rows.tables->figures().pinned_bytes > 5'000'000);
  CHECK(copy->inspect(
      [](const core::table_reader& tables) { CHECK(tables.get(numbered_rows::where, numbered_rows::key_of(0))); }));
  CHECK(bytes_of_copy(copy->read(0, 8'192).value()) == copy->bytes());
  const std::uint64_t oldest = copy->bytes() - store_copy::repeatable_bytes;
  const std::string first_time = copy->read(oldest, 5'000).value();
  rows.options.folder = rows.folder.path() / "copy";
  REQUIRE(testing::save_copy(*copy, rows.options.folder));
  CHECK(rows.tables->figures().pinned_bytes == 0);
  CHECK(copy->read(oldest, 5'000).value() == first_time);
  CHECK(copy->read(0, 1).failure().code == errc::not_found);
  rows.reopen();
  CHECK(rows.has(0, 100'000));
  CHECK(rows.tables->read()->size(numbered_rows::where) == 100);
  CHECK(rows.verify());
}

TEST_CASE("a copy ends with its reader or its store") {
  numbered_rows rows;
  rows.put(0, 50, 100'000);
  auto copy = rows.tables->open_copy().value();
  rows.erase(0, 1);
  copy = rows.tables->open_copy().value();
  CHECK(rows.tables->figures().pinned_bytes == 0);
  rows.reopen();
  CHECK(copy->read(0, 1).failure().code == errc::not_found);
}

TEST_CASE("new work keeps step with a copy, which is ended only for work that cannot wait") {
  const numbered_rows rows;
  rows.put(0, 200, 100'000);
  const auto copy = rows.tables->open_copy().value();
  REQUIRE(copy->read(0, 500'000));
  const auto work_while_admitted = [&rows] {
    int writes = 0;
    for (; rows.tables->lacks() == shortage::none && writes < 200; ++writes) rows.put(0, 1, 100'000);
    CHECK(rows.tables->lacks() == shortage::copy);
    CHECK(rows.tables->why_full().empty());
    return writes;
  };
  CHECK(work_while_admitted() > 20);
  SECTION("the copy advances") {
    for (std::uint64_t quarter = 1; quarter < 4; ++quarter) {
      REQUIRE(copy->read(copy->bytes() * quarter / 4, 1));
      CHECK(work_while_admitted() > 3);
    }
    CHECK(copy->read(copy->bytes() - 1, 1));
    CHECK(rows.tables->figures().copies_ended == 0);
  }
  SECTION("completions use up the reserve") {
    for (int i = 0; i < 100; ++i) rows.put(0, 1, 100'000);
    CHECK(copy->read(0, 1).failure().code == errc::resource_exhausted);
    CHECK(rows.tables->figures().copies_ended == 1);
  }
  CHECK(rows.tables->lacks() == shortage::none);
}

TEST_CASE("a store returns its free pages to the disk, except those that a reader sees") {
  numbered_rows rows;
  rows.put(0, 150, 100'000);
  rows.erase(0, 100);
  rows.put(200, 1, 10);
  auto reader = rows.tables->read();
  rows.erase(100, 25);
  rows.put(201, 1, 10);
  rows.tables->release_disk_space();
  CHECK(rows.tables->figures().file_bytes < 6'000'000);
  CHECK(reader->get(numbered_rows::where, numbered_rows::key_of(110)) == numbered_rows::value_of(110, 100'000));
  reader.reset();
  rows.put(0, 50, 100'000);
  rows.reopen();
  CHECK(rows.has(149, 100'000));
  CHECK(rows.verify());
}

}  // namespace hive::persistence
