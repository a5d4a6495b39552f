// A cluster whose nodes are replaced by another version, one by one, under load.
#include <catch2/catch.hpp>

#include "core/state/rules_level.hpp"
#include "tests/integration/cluster/cluster_load.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

/// As all nodes that run see it: who says that it is of the next version.
bool is_seen_as_next(cluster& members, std::size_t i) {
  for (const std::size_t other : members.running()) {
    const auto told = members.status(other);
    if (!told) return false;
    for (const auto& one : told->members()) {
      if (one.node_id() == members.node_id(i) && (one.version() != HIVE_NEXT_VERSION || !one.is_linked())) return false;
    }
  }
  return true;
}

/// That of a new cluster, which the status shows a moment after its first entry.
std::uint32_t first_level(cluster& members) {
  std::uint32_t level = 0;
  REQUIRE(eventually([&] {
    const auto told = members.status(members.wait_leader());
    return told && (level = told->rules_level()) > core::rules_level_min;
  }));
  return level;
}

}  // namespace

TEST_CASE("nodes are replaced by another version with other rules and limits, one by one, and no client notices") {
  cluster members(3);
  const auto first = members.start_worker("w1", 8);
  const auto second = members.start_worker("w2", 8);
  cluster_load load(members);
  REQUIRE(load.wait_for_more(50));

  auto large = task_of("noop");
  large.set_payload(std::string(2'000, 'x'));
  const auto connection = members.connect();
  REQUIRE(connection->create_task(large));

  const auto rules_level = [&] {
    const auto told = members.status(members.wait_leader());
    return told ? told->rules_level() : 0;
  };
  const auto level_before = first_level(members);

  // The leader last, as docs/operate/upgrade.md says.
  const std::size_t leader = members.wait_leader();
  for (const std::size_t i : {(leader + 1) % 3, (leader + 2) % 3, leader}) {
    CAPTURE(i, leader);
    CHECK(members.stop(i) == 0);
    members.replace_program(i, HIVE_NEXT_HIVED, {"--set", "tasks.payload_bytes_max=1024"});
    members.start(i);
    members.wait_caught_up({0, 1, 2});
    const bool is_seen = eventually([&] { return is_seen_as_next(members, i); });
    if (!is_seen) FAIL(members.logs());
    REQUIRE(load.wait_for_more(50));
    if (i != leader) {
      CHECK(rules_level() == level_before);
      const auto shown = members.ctl({"cluster", "status"});
      INFO(shown.output);
      CHECK(shown.output.find("; missing: node ") != std::string::npos);
    }
    // While the old leader leads, its settings count: those of a follower wait.
    if (i != leader && members.wait_leader() == leader) CHECK(connection->create_task(large));
  }
  const auto refused = connection->create_task(large);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::invalid_argument);
  CHECK(eventually([&] { return rules_level() == level_before + 1; }));
  CHECK(members.ctl({"cluster", "status"}).output.find("missing: node") == std::string::npos);
  CHECK(members.logs().find("the rules have level " + std::to_string(level_before + 1) + " from here on") !=
        std::string::npos);
  REQUIRE(load.wait_for_more(50));

  const auto wrong = load.finish();
  if (!wrong.empty()) UNSCOPED_INFO(members.logs());
  for (const auto& line : wrong) UNSCOPED_INFO(line);
  CHECK(wrong.empty());
}

TEST_CASE("a node can go back until the rules are raised, and a kill of all around that moment loses nothing") {
  cluster members(3);
  const auto worker = members.start_worker("w1", 8);
  cluster_load load(members);
  REQUIRE(load.wait_for_more(20));
  const auto level_before = first_level(members);
  const auto restart_as = [&](std::size_t i, const std::string& version) {
    members.kill(i);
    members.replace_program(i, version, {});
    members.start(i);
  };
  for (const std::string& version : {std::string{HIVE_NEXT_HIVED}, program("hived"), std::string{HIVE_NEXT_HIVED}}) {
    for (const std::size_t i : {0U, 1U}) restart_as(i, version);
    REQUIRE(load.wait_for_more(20));
  }
  restart_as(2, HIVE_NEXT_HIVED);
  REQUIRE(eventually([&] {
    return members.logs().find("level " + std::to_string(level_before + 1) + " from here on") != std::string::npos;
  }));
  for (const std::size_t i : {0U, 1U, 2U}) members.kill(i);
  for (const std::size_t i : {0U, 1U, 2U}) members.start(i);
  REQUIRE(load.wait_for_more(20));
  CHECK(load.finish() == std::vector<std::string>{});
  for (const std::size_t i : {0U, 1U, 2U})
    CHECK(eventually(
        [&] { return members.status(i).value_or(v1::ClusterStatusResponse{}).rules_level() == level_before + 1; }));
}

TEST_CASE("a program does not open data whose rules it does not know, and says so") {
  cluster members(0);
  const std::size_t alone = members.add_standalone(1);
  const auto start_as = [&](const std::string& version) {
    members.stop(alone);
    members.replace_program(alone, version, {});
    members.start(alone);
  };
  start_as(HIVE_NEXT_HIVED);
  REQUIRE(members.connect()->create_task(task_of("noop")));
  CHECK_THROWS_WITH(start_as(program("hived")), Catch::Contains("use the version that wrote the data, or a later one"));
  start_as(HIVE_NEXT_HIVED);
  CHECK(members.connect()->create_task(task_of("noop")));
}
