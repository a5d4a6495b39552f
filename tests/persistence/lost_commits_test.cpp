// Redo files that were damaged while the node was down, and readers of data.mdb that never finish.
#include <lmdb.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "persistence/recent/redo_log.hpp"
#include "persistence/store.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence {
namespace {

constexpr std::size_t acknowledged_rows = 5;

bool commit_row(store& tables, const std::string& name, std::size_t bytes) {
  const auto writer = tables.write();
  writer->put(core::table::meta, name, std::string(bytes, 'v'));
  return writer->commit().has_value();
}

void require_killed(pid_t child) {
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(WIFSIGNALED(status));
}

/// The folder of a process that was killed while its last acknowledged commits were only in the redo log.
class killed_store {
 public:
  explicit killed_store(int checkpoints_before) {
    // On a busy machine, a checkpoint can come between the commits.
    for (int tries = 0; tries < 20 && offsets_.size() != acknowledged_rows; ++tries) make(checkpoints_before);
    REQUIRE(offsets_.size() == acknowledged_rows);
  }

  [[nodiscard]] std::filesystem::path folder() const { return root_.path() / "data"; }
  [[nodiscard]] const std::filesystem::path& newest_file() const { return newest_file_; }
  [[nodiscard]] std::uint64_t offset_of_commit(std::size_t index) const { return offsets_.at(index); }
  [[nodiscard]] result<std::unique_ptr<store>> open() const { return store::open(testing::options_for(folder())); }

  void overwrite(std::uint64_t from, const std::string& bytes) const {
    std::fstream file(newest_file_, std::ios::binary | std::ios::in | std::ios::out);
    file.seekp(static_cast<std::streamoff>(from));
    REQUIRE(file.write(bytes.data(), static_cast<std::streamsize>(bytes.size())).flush().good());
  }
  void zero_from(std::uint64_t from) const {
    overwrite(from, std::string(std::filesystem::file_size(newest_file_) - from, '\0'));
  }

 private:
  void make(int checkpoints_before) {
    std::filesystem::remove_all(folder());
    const pid_t child = ::fork();
    REQUIRE(child >= 0);
    if (child == 0) commit_and_die(checkpoints_before);
    require_killed(child);
    std::filesystem::rename(root_.path() / "before.mdb", folder() / "data.mdb");
    REQUIRE(visit_batches(folder(), [this](const logged_batch& batch) {
      if (batch.number == 1 || batch.file != newest_file_) offsets_.clear();
      newest_file_ = batch.file;
      offsets_.push_back(batch.offset);
    }));
  }
  [[noreturn]] void commit_and_die(int checkpoints_before) const {
    auto opened = open();
    if (!opened) ::_exit(2);
    for (int i = 0; i < checkpoints_before; ++i) {
      if (!commit_row(**opened, "early", 10) || !(*opened)->checkpoint()) ::_exit(3);
    }
    std::filesystem::copy_file(folder() / "data.mdb", root_.path() / "before.mdb");
    for (std::size_t i = 0; i < acknowledged_rows; ++i) {
      if (!commit_row(**opened, "row" + std::to_string(i), 600)) ::_exit(4);
    }
    static_cast<void>(::raise(SIGKILL));
    ::_exit(5);
  }

  test::temporary_folder root_;
  std::filesystem::path newest_file_;
  std::vector<std::uint64_t> offsets_;
};

void check_refused(const killed_store& killed) {
  for (int start = 0; start < 2; ++start) {  // a refusal must not destroy its own evidence
    const auto opened = killed.open();
    REQUIRE_FALSE(opened);
    CHECK(opened.failure().code == errc::data_loss);
    CHECK_THAT(opened.failure().message, Catch::Contains(killed.newest_file().string()));
  }
}

/// Another process that opens a read transaction when told to, as mdb_copy does, and then waits to be killed. Create it
/// before the store, because a process with threads must not fork.
class outside_reader {
 public:
  explicit outside_reader(const std::filesystem::path& folder) {
    REQUIRE(::pipe(orders_.data()) == 0);
    REQUIRE(::pipe(replies_.data()) == 0);
    child_ = ::fork();
    REQUIRE(child_ >= 0);
    ::close(child_ == 0 ? orders_[1] : replies_[1]);
    if (child_ != 0) return;
    char byte = 0;
    MDB_env* env = nullptr;
    MDB_txn* transaction = nullptr;
    const bool is_reading = ::read(orders_[0], &byte, 1) == 1 && ::mdb_env_create(&env) == 0 &&
                            ::mdb_env_open(env, folder.c_str(), MDB_RDONLY, 0600) == 0 &&
                            ::mdb_txn_begin(env, nullptr, MDB_RDONLY, &transaction) == 0;
    ::_exit(is_reading && ::write(replies_[1], &byte, 1) == 1 && ::read(orders_[0], &byte, 1) == 0 ? 0 : 1);
  }
  ~outside_reader() {
    for (const int end : {orders_[0], orders_[1], replies_[0]}) ::close(end);
  }
  outside_reader(const outside_reader&) = delete;
  outside_reader& operator=(const outside_reader&) = delete;

  void begin() const {
    char byte = 0;
    REQUIRE(::write(orders_[1], &byte, 1) == 1);
    REQUIRE(::read(replies_[0], &byte, 1) == 1);
  }
  void kill() const {
    REQUIRE(::kill(child_, SIGKILL) == 0);
    require_killed(child_);
  }

 private:
  std::array<int, 2> orders_{};
  std::array<int, 2> replies_{};
  pid_t child_ = -1;
};

}  // namespace

TEST_CASE("a redo file that lost acknowledged commits after a kill is refused") {
  const killed_store killed(GENERATE(0, 1, 2));
  const std::uint64_t last = killed.offset_of_commit(acknowledged_rows - 1);
  SECTION("emptied") { std::filesystem::resize_file(killed.newest_file(), 0); }
  SECTION("cut behind its header") { std::filesystem::resize_file(killed.newest_file(), killed.offset_of_commit(0)); }
  SECTION("cut between two commits") { std::filesystem::resize_file(killed.newest_file(), last); }
  SECTION("cut within a commit") { std::filesystem::resize_file(killed.newest_file(), last + 100); }
  SECTION("zeroed") { killed.zero_from(0); }
  SECTION("zeroed from its second commit") { killed.zero_from(killed.offset_of_commit(1)); }
  SECTION("changed in its last commit") { killed.overwrite(last + 100, "?"); }
  check_refused(killed);
}

TEST_CASE("an emptied or zeroed redo file is refused even if a power cut has lost the commit mark") {
  const killed_store killed(GENERATE(0, 1, 2));
  std::filesystem::resize_file(killed.folder() / "last-commit", 0);
  SECTION("emptied") { std::filesystem::resize_file(killed.newest_file(), 0); }
  SECTION("zeroed") { killed.zero_from(0); }
  check_refused(killed);
}

TEST_CASE("damage that loses no acknowledged commit does not stop a start") {
  const killed_store killed(GENERATE(0, 1));
  const std::uint64_t commit_bytes = killed.offset_of_commit(1) - killed.offset_of_commit(0);
  const std::uint64_t end = killed.offset_of_commit(acknowledged_rows - 1) + commit_bytes;
  SECTION("a torn write behind the last commit") { killed.overwrite(end, std::string(100, 'x')); }
  SECTION("a cut behind the last commit") { std::filesystem::resize_file(killed.newest_file(), end); }
  SECTION("no mark, as release 1.0.0 leaves it") { std::filesystem::remove(killed.folder() / "last-commit"); }
  SECTION("a torn mark") { std::ofstream{killed.folder() / "last-commit"} << std::string(28, 'x'); }
  const auto opened = killed.open();
  REQUIRE(opened);
  CHECK((*opened)->read()->get(core::table::meta, "row4") == std::string(600, 'v'));
}

TEST_CASE("a reader that was killed does not make the data file grow") {
  const test::temporary_folder folder;
  const outside_reader reader(folder.path());
  const auto opened = store::open(testing::options_for(folder.path()));
  REQUIRE(opened);
  reader.begin();
  reader.kill();
  for (int i = 0; i < 50; ++i) {
    REQUIRE(commit_row(**opened, "row", 100'000));
    REQUIRE((*opened)->checkpoint());
  }
  CHECK(std::filesystem::file_size(folder.path() / "data.mdb") < 1'000'000);
}

TEST_CASE("a store whose map a live reader has filled says so, and has room again when the reader is killed") {
  const test::temporary_folder folder;
  const outside_reader reader(folder.path());
  const auto opened = store::open(testing::options_for(folder.path(), 16ULL << 20U));
  REQUIRE(opened);
  store& tables = **opened;
  reader.begin();
  for (int i = 0; i < 200 && commit_row(tables, "row", 500'000) && tables.checkpoint(); ++i) continue;
  CHECK(tables.lacks() == shortage::map);
  CHECK_THAT(tables.why_full(), Catch::Contains("still reading data.mdb"));
  reader.kill();
  CHECK(tables.checkpoint());
  CHECK(tables.lacks() == shortage::none);
}

}  // namespace hive::persistence
