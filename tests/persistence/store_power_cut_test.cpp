// A process that ends at any of the writes and syncs of its storage, loses its power there, or finds the disk full.
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <random>

#include "tests/persistence/numbered_commits.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/power_cut/power_cut.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence {

using test::power_cut;
using test::storage_faults;
using test::temporary_folder;
using testing::numbered_commits;

namespace {

constexpr int status_killed = -1;
constexpr int status_full = 2;

/// Runs `committer` to its end. Answers its exit status, and notes the newest number that it has acknowledged.
int commit_up_to(std::uint64_t count, const std::filesystem::path& folder, std::vector<std::string> environment,
                 std::uint64_t& acknowledged) {
  std::array<int, 2> pipe{};
  REQUIRE(::pipe(pipe.data()) == 0);
  std::vector<char*> variables;
  for (auto& one : environment) variables.push_back(one.data());
  variables.push_back(nullptr);
  const std::string number = std::to_string(count);
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(pipe[1], STDOUT_FILENO);
    ::close(pipe[0]);
    ::close(pipe[1]);
    ::execle(HIVE_TEST_COMMITTER, HIVE_TEST_COMMITTER, folder.c_str(), number.c_str(), nullptr, variables.data());
    ::_exit(127);
  }
  ::close(pipe[1]);
  std::uint64_t one = 0;
  while (::read(pipe[0], &one, sizeof(one)) == sizeof(one)) acknowledged = one;
  ::close(pipe[0]);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) return status_killed;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 1'000 + status;
}

/// The commit that was under way may be there or not, but wholly; and one before it that became durable with it.
void check_kept(const std::filesystem::path& folder, std::uint64_t acknowledged) {
  const auto opened = store::open(testing::options_for(folder));
  if (!opened) FAIL(to_string(opened.failure()));
  const auto reader = (*opened)->read();
  const std::uint64_t last = numbered_commits::last(*reader);
  REQUIRE(last >= acknowledged);
  REQUIRE(last <= acknowledged + 2);
  REQUIRE(numbered_commits::are_whole(*reader));
}

}  // namespace

TEST_CASE("a store has pages of 4 KiB also on a kernel with larger ones") {
  const std::string kernel_page_bytes = GENERATE("16384", "65536");
  CAPTURE(kernel_page_bytes);
  const temporary_folder folder;
  const std::vector<std::string> kernel{"LD_PRELOAD=" HIVE_TEST_PAGE_SIZE, "HIVE_TEST_PAGE_BYTES=" + kernel_page_bytes,
                                        "ASAN_OPTIONS=verify_asan_link_order=0"};
  std::uint64_t acknowledged = 0;
  REQUIRE(commit_up_to(20, folder.path(), kernel, acknowledged) == 0);
  REQUIRE(commit_up_to(40, folder.path(), kernel, acknowledged) == 0);
  REQUIRE(acknowledged == 40);
  check_kept(folder.path(), acknowledged);
  const auto opened = store::open(testing::options_for(folder.path()));
  REQUIRE(opened);
  CHECK((*opened)->figures().page_bytes == 4096);
}

TEST_CASE("a process that ends at any write or sync of its storage loses nothing, also without power") {
  const bool is_power_cut = GENERATE(false, true);
  std::mt19937 random{1799};
  std::size_t ends_at = 1;
  for (int status = status_killed; status == status_killed; ++ends_at) {
    CAPTURE(is_power_cut, ends_at);
    const temporary_folder folder;
    power_cut power;
    std::uint64_t acknowledged = 0;
    status = commit_up_to(20, folder.path(), power.environment({ends_at}), acknowledged);
    REQUIRE((status == status_killed || status == 0));
    if (is_power_cut) power.cut(folder.path(), random);
    // Another one that ends while it recovers, or soon after.
    const storage_faults again{1 + random() % 30};
    const int status_again = commit_up_to(30, folder.path(), power.environment(again), acknowledged);
    REQUIRE((status_again == status_killed || status_again == 0));
    if (is_power_cut) power.cut(folder.path(), random);
    check_kept(folder.path(), acknowledged);
  }
  WARN(ends_at - 2 << " writes and syncs");
  CHECK(ends_at > 50);
}

TEST_CASE("a disk that is full from any write on refuses commits, and takes them when there is room again") {
  const bool is_ended = GENERATE(false, true);
  std::mt19937 random{1800};
  bool has_been_full = false;
  for (std::size_t full_from = 1; full_from <= 120; ++full_from) {
    storage_faults faults{0, full_from, full_from + 1 + random() % 40};
    if (is_ended) faults.ends_at = faults.full_from + random() % 40;
    CAPTURE(faults.full_from, faults.full_to, faults.ends_at);
    const temporary_folder folder;
    power_cut power;
    std::uint64_t acknowledged = 0;
    const int status = commit_up_to(20, folder.path(), power.environment(faults), acknowledged);
    has_been_full = has_been_full || status == status_full;
    REQUIRE((status == 0 || status == status_full || (is_ended && status == status_killed)));
    if (status == status_killed) power.cut(folder.path(), random);
    REQUIRE(commit_up_to(25, folder.path(), power.environment(), acknowledged) == 0);
    REQUIRE(acknowledged == 25);
    check_kept(folder.path(), acknowledged);
  }
  CHECK(has_been_full);
}

}  // namespace hive::persistence
