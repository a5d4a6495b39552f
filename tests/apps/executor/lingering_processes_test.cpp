#include "apps/executor/resources/lingering_processes.hpp"

#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <csignal>
#include <string>

namespace hive::executor {
namespace {

v1::ResourceGrant grant_of_item(const std::string& pool, const std::string& item) {
  v1::ResourceGrant grant;
  v1::ResourceShare& share = *grant.add_shares();
  share.set_name(pool);
  share.add_items(item);
  return grant;
}

}  // namespace

TEST_CASE("a process that outlives its task keeps that task's devices until it has exited") {
  const pid_t pid = ::fork();
  REQUIRE(pid >= 0);
  if (pid == 0) {
    ::pause();
    ::_exit(0);
  }
  lingering_processes lingering;
  lingering.add(pid, grant_of_item("gpus", "0"));
  CHECK(lingering.find_conflict(grant_of_item("gpus", "0")) ==
        "process " + std::to_string(pid) + " of an earlier task cannot be ended, and still uses gpus=0");
  CHECK_FALSE(lingering.find_conflict(grant_of_item("gpus", "1")));
  CHECK_FALSE(lingering.find_conflict(grant_of_item("cpus", "0")));
  CHECK_FALSE(lingering.find_conflict({}));
  ::kill(pid, SIGKILL);
  ::waitpid(pid, nullptr, 0);
  CHECK_FALSE(lingering.find_conflict(grant_of_item("gpus", "0")));
}

}  // namespace hive::executor
