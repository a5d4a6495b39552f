// Members of a 0.1.0 cluster, whose storage format is 1, start on this version. One of them is 50 tasks behind.
// The folders come from: scripts/dev/releases/test-upgrade 0.1.0 --record tests/releases/recorded/0.1.0-members.tar.gz
#include <catch2/catch.hpp>

#include "core/state/rules_level.hpp"
#include "replication/log/table_log_store.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/releases/recorded/recorded_members.hpp"
#include "tests/releases/recorded/recording.hpp"

namespace hive::test {
namespace {

/// Installs the recorded folders, and returns the members from the most outdated to the former leader.
std::vector<std::size_t> install_old_folders(cluster& members) {
  std::multimap<replication::log_index, std::size_t> by_applied_index;
  for (std::size_t i = 0; i < members.size(); ++i) {
    members.kill(i);
    members.wipe(i);
  }
  unpack_recording("0.1.0-members", members.folder());
  for (std::size_t i = 0; i < members.size(); ++i) by_applied_index.emplace(move_to_own_ports(members, i), i);
  REQUIRE(by_applied_index.begin()->first + 40 < by_applied_index.rbegin()->first);
  std::vector<std::size_t> order;
  for (const auto& [index, i] : by_applied_index) order.push_back(i);
  return order;
}

/// The tables of the state machine in which two stopped members differ.
std::vector<std::string> differing_tables(cluster& members, std::size_t left, std::size_t right) {
  const auto left_store = open_recorded_store(members.data_folder(left));
  const auto right_store = open_recorded_store(members.data_folder(right));
  std::vector<std::string> differing;
  for (std::size_t i = 0; i < core::table_count; ++i) {
    const auto where = static_cast<core::table>(i);
    if (where == core::table::log || where == core::table::log_meta) continue;
    if (rows_of(*left_store->read(), where) != rows_of(*right_store->read(), where))
      differing.emplace_back(core::table_names.at(i));
  }
  return differing;
}

replication::log_index applied_index(cluster& members, std::size_t i) {
  const auto store = open_recorded_store(members.data_folder(i));
  const auto tables = store->write();
  return replication::table_log_store{*tables}.load().applied.index;
}

void wait_for_newest_rules(cluster& members) {
  REQUIRE(eventually([&] {
    const auto told = members.status(members.wait_leader());
    return told && told->rules_level() == core::rules_level_max;
  }));
}

}  // namespace

TEST_CASE("members that are converted from format 1 at different points of the log end with the same state") {
  cluster members(3, {"--set", "workers.grace_ms=2000", "--set", "workers.heartbeat_interval_ms=200"});
  const std::vector<std::size_t> order = install_old_folders(members);
  // The member that starts last misses the first election.
  const std::size_t late = order.at(GENERATE(0U, 2U));
  CAPTURE(late);
  for (const std::size_t i : order) {
    if (i != late) members.start(i);
  }
  REQUIRE(members.connect()->create_task(task_of("noop")));
  members.start(late);
  wait_for_newest_rules(members);

  // No worker runs, so the state comes to rest once the recorded worker is declared lost.
  v1::ListWorkersRequest active;
  active.set_active_only(true);
  for (std::size_t i = 0; i < members.size(); ++i) {
    const auto connection = members.connect_to(i);
    const auto is_worker_lost = [&] {
      const auto listed = connection->list_workers(active);
      return listed && listed->workers().empty();
    };
    REQUIRE(eventually(is_worker_lost, std::chrono::seconds{120}));  // it can take the default grace period of 30 s
  }
  v1::ListTasksRequest recorded;
  recorded.set_title_contains("echo most-");
  CHECK(members.connect()->list_tasks(recorded)->tasks_size() == 50);
  const std::size_t leader = members.wait_leader();
  for (const std::size_t after : {1U, 2U, 0U}) REQUIRE(members.stop((leader + after) % 3) == 0);
  CAPTURE(leader, applied_index(members, 0), applied_index(members, 1), applied_index(members, 2));
  CHECK(differing_tables(members, 0, 1) == std::vector<std::string>{});
  CHECK(differing_tables(members, 0, 2) == std::vector<std::string>{});
}

TEST_CASE("a member whose data has a later rules level exits") {
  cluster members(3);
  members.wait_leader();
  REQUIRE(members.stop(0) == 0);
  {
    const auto store = open_recorded_store(members.data_folder(0));
    const auto tables = store->write();
    tables->put(core::table::meta, "rules_level", core::key{}.u64(core::rules_level_max + 1));
    REQUIRE(tables->commit());
  }
  CHECK_THROWS(members.start(0));
  CHECK(members.hived(0).wait(std::chrono::seconds{10}) == 14);
  CHECK_THAT(members.hived(0).output(), Catch::Contains("use the version that wrote the data, or a later one"));
}

}  // namespace hive::test
