// hivectl storage compact and repair, ended at each of their writes, syncs and renames.
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "base/file_io.hpp"
#include "core/machine/machine.hpp"
#include "core/state/rules_level.hpp"
#include "persistence/offline/file_rewrite.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/power_cut/power_cut.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::hivectl {
namespace {

namespace fs = std::filesystem;
using persistence::store;
using persistence::testing::options_for;
using words = std::vector<std::string>;

constexpr int killed = 128 + SIGKILL;

/// The short run tries only some of the steps.
std::size_t step_stride() {
  const char* const text = std::getenv("HIVE_FAULT_STRIDE");
  return text == nullptr ? 1 : std::stoul(text);
}

std::vector<char*> pointers_to(words& list) {
  std::vector<char*> pointers;
  for (std::string& word : list) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

int run_quietly(words command, words environment = {}) {
  posix_spawn_file_actions_t quiet{};
  ::posix_spawn_file_actions_init(&quiet);
  ::posix_spawn_file_actions_addopen(&quiet, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  ::posix_spawn_file_actions_adddup2(&quiet, STDOUT_FILENO, STDERR_FILENO);
  pid_t child = 0;
  const int code = ::posix_spawn(&child, command[0].c_str(), &quiet, nullptr, pointers_to(command).data(),
                                 pointers_to(environment).data());
  ::posix_spawn_file_actions_destroy(&quiet);
  REQUIRE(code == 0);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

std::string payload_of(char letter) { return std::string(600, letter); }

void commit_command(store& target, v1::Command command) {
  const auto change = target.write();
  core::machine rules;
  REQUIRE(rules.load(*change));
  command.set_time_unix_ms(1'000'000);
  core::effects unused;
  REQUIRE(rules.apply(command, *change, unused).status().message() == "");
  rules.flush(*change);
  REQUIRE(change->commit());
}

/// The folder of a killed node. The tasks a, b and c are in data.mdb, and d is only in the redo log.
void make_killed_folder(const fs::path& folder) {
  const test::temporary_folder running;
  auto options = options_for(running.path());
  options.checkpoint_interval = std::chrono::hours{1};
  const auto opened = store::open(options);
  REQUIRE(opened);
  v1::Command command;
  command.mutable_raise_rules()->set_level(core::rules_level_max);
  commit_command(**opened, command);
  for (const char letter : {'a', 'b', 'c', 'd'}) {
    if (letter == 'd') REQUIRE((*opened)->checkpoint());
    command.mutable_create_task()->mutable_spec()->set_type("mail");
    command.mutable_create_task()->mutable_spec()->set_payload(payload_of(letter));
    commit_command(**opened, command);
  }
  fs::copy(running.path(), folder);
}

void damage_payload(const fs::path& folder, char letter, char wrong) {
  std::string bytes = read_whole_file(folder / "data.mdb");
  bytes.at(bytes.find(payload_of(letter)) + 10) = wrong;
  std::ofstream{folder / "data.mdb", std::ios::binary} << bytes;
}

/// The letters of the payloads that a node finds if it follows a link, or "damaged". Leaves the folder as it is.
std::string stored_tasks(const fs::path& folder) try {
  const test::temporary_folder copy;
  for (const char* name : {"data.mdb", "redo.0", "redo.1"}) fs::copy_file(folder / name, copy.path() / name);
  const auto opened = store::open(options_for(copy.path()));
  if (!opened) throw core::table_error{opened.failure().code, opened.failure().message};
  const auto rows = (*opened)->read();
  std::string letters;
  rows->scan(core::table::task_payload, {}, [&](std::string_view, std::string_view payload) {
    REQUIRE(std::string{payload} == payload_of(payload.front()));
    letters += payload.front();
    return true;
  });
  REQUIRE(rows->size(core::table::task_status) == letters.size());
  return letters;
} catch (const core::table_error& problem) {
  REQUIRE_THAT(problem.what(), Catch::Contains("does not match its checksum"));
  return "damaged";
}

struct scene {
  scene(const fs::path& original, const std::string& action, bool has_work_folder)
      : command{HIVE_TEST_HIVECTL, "storage", action, "--data-dir", data.path()} {
    fs::copy(original, data.path());
    if (has_work_folder) command.insert(command.end(), {"--work-dir", work.path()});
  }

  void check_second_run(const std::string& tasks) const {
    if (persistence::is_in_work_folder(data.path())) {
      const auto refused = store::open(options_for(data.path()));
      REQUIRE(!refused);
      CHECK_THAT(refused.failure().message, Catch::Contains("hivectl storage compact --data-dir"));
    }
    REQUIRE(run_quietly(command) == 0);
    CHECK(stored_tasks(data.path()) == tasks);
    for (const fs::path& folder : {data.path(), work.path()}) {
      for (const auto& entry : fs::directory_iterator{folder}) CHECK(fs::is_regular_file(entry.symlink_status()));
    }
  }

  test::temporary_folder data;
  test::temporary_folder work;
  words command;
};

}  // namespace

TEST_CASE("a compaction that is killed, loses power or meets a full disk keeps all data, and a second run finishes") {
  const bool has_work_folder = GENERATE(false, true);
  const std::string fault = GENERATE("kill", "power cut", "full disk");
  const test::temporary_folder original;
  make_killed_folder(original.path());
  std::mt19937 random{1};
  bool was_linked = false;
  for (std::size_t step = 1;; step += step_stride()) {
    CAPTURE(has_work_folder, fault, step);
    const scene one{original.path(), "compact", has_work_folder};
    test::power_cut power;
    const bool is_full = fault == "full disk";
    const int status = run_quietly(
        one.command, power.environment(is_full ? test::storage_faults{0, step, SIZE_MAX} : test::storage_faults{step}));
    if (fault == "power cut") power.cut(one.data.path(), random);
    REQUIRE(stored_tasks(one.data.path()) == "abcd");
    if (status == 0 && step > 1) break;
    REQUIRE(status == (is_full ? exit_status(errc::resource_exhausted) : killed));
    was_linked = was_linked || persistence::is_in_work_folder(one.data.path());
    one.check_second_run("abcd");
  }
  CHECK(was_linked == has_work_folder);
}

TEST_CASE("a repair that loses power leaves the damage visible or removed, and a second run finishes") {
  const test::temporary_folder original;
  make_killed_folder(original.path());
  damage_payload(original.path(), 'a', 'c');  // one bit
  damage_payload(original.path(), 'b', 'a');  // two bits
  std::mt19937 random{1};
  std::map<std::string, int> outcomes;
  int status = killed;
  for (std::size_t step = 1; status == killed; step += step_stride()) {
    CAPTURE(step);
    const scene one{original.path(), "repair", true};
    test::power_cut power;
    status = run_quietly(one.command, power.environment({step}));
    power.cut(one.data.path(), random);
    ++outcomes[stored_tasks(one.data.path())];
    one.check_second_run("acd");
  }
  CHECK(status == 0);
  CHECK(outcomes["damaged"] > 1);
  CHECK(outcomes["acd"] > 0);
  CHECK(outcomes.size() == 2);
}

}  // namespace hive::hivectl
