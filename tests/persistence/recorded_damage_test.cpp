// Files that change under an open store, and what a start does about damage that was found before it.
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <csignal>
#include <fstream>
#include <thread>
#include <tuple>

#include "persistence/folder.hpp"
#include "persistence/lmdb/damage_record.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "tests/flipped_bits.hpp"
#include "tests/persistence/numbered_rows.hpp"

namespace hive::persistence {

namespace fs = std::filesystem;
using testing::numbered_rows;

namespace {

/// Writes over a file from its start. Its inode stays.
void overwrite_in_place(const fs::path& file, const fs::path& source) {
  std::fstream{file, std::ios::in | std::ios::out | std::ios::binary}
      << std::ifstream{source, std::ios::binary}.rdbuf();
}

}  // namespace

TEST_CASE("a store whose file was deleted or replaced takes no more writes, and can still be copied") {
  const std::string name = GENERATE("data.mdb", "redo.0", "redo.1", "last-commit", "LOCK", "");
  const bool is_replaced = GENERATE(false, true);
  CAPTURE(name, is_replaced);
  numbered_rows rows;
  rows.put(0, 10, 30);
  verification scan;
  REQUIRE(rows.tables->verify(scan, UINT64_MAX));
  const fs::path lost = name.empty() ? rows.options.folder : rows.options.folder / name;
  const fs::path twin = rows.folder.path() / "twin";
  fs::copy(lost, twin);
  fs::remove_all(lost);
  if (is_replaced) fs::rename(twin, lost);
  auto unnoticed = rows.tables->write();
  unnoticed->put(numbered_rows::where, "last", "acknowledged");
  REQUIRE(unnoticed->commit());
  unnoticed.reset();

  CHECK_FALSE(rows.tables->verify(scan, 1));
  CHECK(is_lost_file(rows.tables->damage()));
  CHECK_THROWS_WITH(rows.tables->write(), Catch::Contains(name + " was deleted"));
  const fs::path saved = rows.folder.path() / "saved";
  REQUIRE(testing::copy_to(*rows.tables, saved));
  const bool has_data = !name.empty() && name != "data.mdb";  // a checkpoint makes the other files unnecessary
  CHECK(rows.tables->close().has_value() == has_data);
  if (!has_data) rows.options.folder = saved;
  rows.reopen();
  CHECK(rows.has(9, 30));
  CHECK(rows.tables->read()->get(numbered_rows::where, "last") == "acknowledged");
}

TEST_CASE("a store whose folder was moved away and back advises a restart, which loses nothing") {
  numbered_rows rows;
  rows.put(0, 10, 30);
  const fs::path away = rows.folder.path() / "away";
  fs::rename(rows.options.folder, away);
  verification scan;
  CHECK_FALSE(rows.tables->verify(scan, 1));
  fs::rename(away, rows.options.folder);
  CHECK_THROWS_WITH(rows.tables->write(), Catch::Contains("move it back and restart the node"));
  rows.reopen();
  CHECK_FALSE(rows.tables->damage());
  CHECK(rows.has(9, 30));
}

TEST_CASE("a store whose database was overwritten neither reads nor writes it") {
  const std::string name = GENERATE("data.mdb", "lock.mdb");
  const std::string first = GENERATE("read", "write", "look", "checkpoint", "close");
  CAPTURE(name, first);
  numbered_rows rows;
  rows.options.checkpoint_interval = std::chrono::hours{1};
  rows.reopen();
  rows.put(0, 10, 30);
  const fs::path older = rows.folder.path() / "older";
  fs::copy(rows.options.folder / name, older);
  rows.put(10, 10, 30);
  auto recent = rows.tables->write();
  recent->put(numbered_rows::where, "last", "acknowledged");
  REQUIRE(recent->commit());
  recent.reset();
  overwrite_in_place(rows.options.folder / name, older);
  const auto bytes = read_whole_file(rows.file());

  const auto names_it = Catch::Contains(name + " was overwritten");
  if (first == "read") CHECK_THROWS_WITH(rows.tables->read(), names_it);
  if (first == "write") CHECK_THROWS_WITH(rows.tables->write(), names_it);
  if (first == "look") CHECK_FALSE(rows.verify());
  if (first == "checkpoint") CHECK(is_overwritten(rows.tables->checkpoint().failure()));
  if (first != "close") {
    CHECK(is_overwritten(rows.tables->damage()));
    CHECK_THROWS_WITH(rows.tables->read(), names_it);
    CHECK_THROWS_WITH(rows.tables->write(), names_it);
    CHECK_THAT(rows.tables->open_copy().failure().message, names_it);
  }
  CHECK_THAT(rows.tables->close().failure().message, names_it);
  CHECK((read_whole_file(rows.file()) == bytes));
  if (name == "data.mdb") return;
  rows.reopen();
  CHECK(rows.has(19, 30));
  CHECK(rows.tables->read()->get(numbered_rows::where, "last") == "acknowledged");
}

TEST_CASE("a store whose log was overwritten or cut short takes no more writes, and can still be copied") {
  const std::string name = GENERATE("redo.0", "redo.1");
  const int kept_bytes = GENERATE(-1, 0, 50);  // -1 for an older file
  CAPTURE(name, kept_bytes);
  numbered_rows rows;
  const fs::path log = rows.options.folder / name;
  fs::copy(log, rows.folder.path() / "older");
  for (unsigned i = 0; i < 4; ++i) rows.put(i, 1, 30);
  REQUIRE(rows.verify());
  if (kept_bytes < 0) overwrite_in_place(log, rows.folder.path() / "older");
  if (kept_bytes >= 0) fs::resize_file(log, static_cast<std::uintmax_t>(kept_bytes));

  CHECK_FALSE(rows.verify());
  CHECK_THROWS_WITH(rows.tables->write(), Catch::Contains(name + " was deleted, replaced or overwritten") &&
                                              Catch::Contains("run hivectl backup now"));
  rows.options.folder = rows.folder.path() / "saved";
  REQUIRE(testing::copy_to(*rows.tables, rows.options.folder));
  rows.reopen();
  CHECK(rows.has(3, 30));
}

TEST_CASE("an overwrite replaces the advice to back up a store that has lost a file") {
  numbered_rows rows;
  fs::copy(rows.file(), rows.folder.path() / "older");
  rows.put(0, 10, 30);
  fs::remove(rows.options.folder / "redo.0");
  REQUIRE_FALSE(rows.verify());
  overwrite_in_place(rows.file(), rows.folder.path() / "older");
  CHECK_FALSE(rows.verify());
  CHECK(is_overwritten(rows.tables->damage()));
}

TEST_CASE("commits, readers and changed file attributes are no overwrite") {
  numbered_rows rows;
  {
    const std::jthread looker([&rows](const std::stop_token& stop) {
      for (verification done{.is_done = true, .next_key = {}}; !stop.stop_requested(); std::this_thread::yield())
        std::ignore = rows.tables->verify(done, 0);
    });
    for (unsigned i = 0; i < 50; ++i) rows.put(i, 1, 30);
  }
  for (const char* name : {"data.mdb", "redo.0", "redo.1"}) {
    const fs::path file = rows.options.folder / name;
    fs::last_write_time(file, fs::last_write_time(file) - std::chrono::hours{1});
    fs::permissions(file, fs::perms::group_read, fs::perm_options::add);
    fs::copy(file, rows.folder.path() / name);
  }
  CHECK(rows.verify());
  CHECK_FALSE(rows.tables->damage());
}

TEST_CASE("a folder that was emptied under its store does not start as a new one") {
  numbered_rows rows;
  fs::remove_all(rows.options.folder);
  fs::create_directory(rows.options.folder);
  REQUIRE_FALSE(rows.verify());
  rows.tables.reset();
  CHECK_THAT(store::open(rows.options).failure().message, Catch::Contains("data.mdb is missing"));
}

TEST_CASE("a file that the store installs itself, or reaches through a link, is not lost") {
  numbered_rows rows;
  rows.put(0, 10, 30);
  const fs::path copy = rows.folder.path() / "copy";
  REQUIRE(testing::copy_to(*rows.tables, copy));
  rows.tables.reset();
  fs::rename(rows.file(), rows.folder.path() / "elsewhere");
  fs::create_symlink(rows.folder.path() / "elsewhere", rows.file());
  rows.tables = store::open_replaceable(rows.options).value();
  CHECK(rows.verify());
  REQUIRE(rows.tables->replace(copy));
  CHECK(rows.verify());
  CHECK(rows.tables->close());
  CHECK_FALSE(fs::exists(rows.options.folder / damage_file_name));
}

TEST_CASE("a start checks recorded damage, and forgets it only once the data is sound") {
  numbered_rows rows;
  rows.put(0, 10, 30);
  REQUIRE(test::flip_bit_at(rows.file(), "value 7 at 0>", 8 * 13) > 0);
  REQUIRE_FALSE(rows.verify());
  const std::string found = rows.tables->damage().value_or(error{}).message;
  rows.tables.reset();
  const fs::path record = rows.options.folder / damage_file_name;
  for (int start = 0; start < 2; ++start) {
    const auto refused = store::open(rows.options);
    REQUIRE_FALSE(refused);
    CHECK(refused.failure().code == errc::data_loss);
    CHECK(refused.failure().message == found);
    CHECK(read_whole_file(record) == found + "\n");
  }
  REQUIRE(test::flip_bit_at(rows.file(), "value 7 at 0>", 8 * 13) > 0);
  rows.reopen();
  CHECK_FALSE(fs::exists(record));
  rows.put(10, 1, 30);
}

TEST_CASE("only a fault on the pages of a data file counts as damage") {
  const bool is_on_pages = GENERATE(true, false);
  const bool is_writing = GENERATE(false, true);
  CAPTURE(is_on_pages, is_writing);
  numbered_rows rows;
  rows.put(0, 10, 30);
  rows.tables.reset();
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    static_cast<void>(std::signal(SIGABRT, SIG_DFL));  // instead of the test framework's handler
    exit_on_damaged_pages();
    if (is_writing) {
      const auto file = lmdb_file::open(rows.options).value();
      lmdb_write_transaction checkpoint{file->context()};
      if (is_on_pages) fs::resize_file(rows.file(), 0);
      checkpoint.put(numbered_rows::where, "key", "value");
      std::abort();
    }
    rows.reopen();
    if (is_on_pages) fs::resize_file(rows.file(), 0);
    static_cast<void>(rows.has(7, 30));
    std::abort();
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WEXITSTATUS(status) == (is_on_pages ? exit_status(errc::data_loss) : 0));
  CHECK(WTERMSIG(status) == (is_on_pages ? 0 : SIGABRT));
  CHECK(fs::exists(rows.options.folder / damage_file_name) == is_on_pages);
}

}  // namespace hive::persistence
