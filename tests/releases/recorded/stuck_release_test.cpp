// Release 1.1.0 is stuck on a timer whose rule fails: an array gathers an output that names no stored file.
// The folders come from: scripts/dev/releases/test-upgrade 1.1.0 --record tests/releases/recorded/1.1.0-stuck.tar.gz
#include <catch2/catch.hpp>

#include "core/state/rules_level.hpp"
#include "tests/releases/recorded/recorded_members.hpp"
#include "tests/releases/recorded/recording.hpp"

namespace hive::test {
namespace {

constexpr task_id stuck_plan{make_id(1, 1)};

/// A delayed task needs a write and a timer.
void check_serves(client& hive) {
  v1::TaskSpec spec = task_of("noop");
  spec.set_delay_ms(20);
  const auto created = hive.create_task(spec);
  REQUIRE(created);
  CHECK(eventually([&] {
    const auto task = hive.get_task(created->id);
    return task && task->status().state() == v1::TASK_STATE_QUEUED;
  }));
}

bool is_explained_as(client& hive, const std::string& words) {
  return eventually([&] {
    const auto told = hive.explain_task(stuck_plan);
    return told && told->summary().find(words) != std::string::npos;
  });
}

void check_plan_fails(client& hive) {
  CHECK(is_explained_as(hive, "outputs.model"));
  CHECK(hive.get_task(stuck_plan)->status().state() == v1::TASK_STATE_FAILED);
}

void install_stuck_members(cluster& members) {
  for (std::size_t i = 0; i < members.size(); ++i) {
    members.kill(i);
    members.wipe(i);
  }
  unpack_recording("1.1.0-stuck", members.folder());
  for (std::size_t i = 0; i < members.size(); ++i) {
    move_to_own_ports(members, i);
    members.replace_program(i, program("hived"), {"--set", "files.store=" + (members.folder() / "store").string()});
  }
}

}  // namespace

TEST_CASE("a node that 1.1.0 has left stuck serves again, and fails the plan") {
  node hive;
  hive.kill();
  unpack_recording("1.1.0-stuck", hive.folder());
  std::filesystem::remove_all(hive.data_folder());
  std::filesystem::rename(hive.folder() / "data-alone", hive.data_folder());
  hive.start();
  check_serves(*hive.connect());
  check_plan_fails(*hive.connect());
  CHECK(hive.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("a cluster that 1.1.0 has left stuck serves with a member down, and fails the plan") {
  cluster members(3);
  install_stuck_members(members);
  members.start(0);
  members.start(1);
  check_serves(*members.connect());
  check_plan_fails(*members.connect());
  members.start(2);
  members.wait_caught_up({0, 1, 2});
  for (std::size_t i = 0; i < members.size(); ++i) CHECK(members.ctl_at(i, {"debug", "check"}).status == 0);
}

}  // namespace hive::test
