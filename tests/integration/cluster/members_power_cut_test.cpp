// Members of a cluster that lose their power under load, one or all at once: nothing that was acknowledged is lost, and
// nobody is taken for one that lost its data.
#include <catch2/catch.hpp>
#include <cstdlib>
#include <fstream>
#include <random>

#include "tests/integration/cluster/cluster_load.hpp"
#include "tests/power_cut/power_cut.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t node_count = 3;

/// Which nodes lose their power: all as often as some.
std::vector<std::size_t> draw_victims(std::mt19937& random) {
  constexpr std::uint_fast32_t all = (1U << node_count) - 1;
  const std::uint_fast32_t chosen = random() % 2 == 0 ? all : 1 + random() % all;
  std::vector<std::size_t> victims;
  for (std::size_t i = 0; i < node_count; ++i) {
    if ((chosen >> i & 1U) != 0) victims.push_back(i);
  }
  return victims;
}

/// A script that is hived with these variables.
std::string hived_with(const std::vector<std::string>& environment, const std::filesystem::path& script) {
  std::ofstream text(script);
  text << "#!/bin/sh\nexec env";
  for (const std::string& variable : environment) text << " '" << variable << "'";
  text << " '" << program("hived") << "' \"$@\"\n";
  std::filesystem::permissions(script, std::filesystem::perms::owner_all);
  return script;
}

/// False if the only node ends on the way.
bool start_and_found(cluster& members) try {
  members.start(0);
  return members.ctl_at(0, {"--timeout", "1s", "cluster", "init"}).status == 0;
} catch (const std::runtime_error&) {
  return false;
}

}  // namespace

TEST_CASE("members lose nothing that was acknowledged over power cuts") {
  const char* given = std::getenv("HIVE_POWER_CUTS");
  const std::size_t rounds = given == nullptr ? 10 : std::stoul(given);
  std::vector<power_cut> power(node_count);
  cluster_network network;
  for (const auto& one : power) {
    auto& prefix = network.prefixes.emplace_back(std::vector<std::string>{"env"});
    for (auto& variable : one.environment()) prefix.push_back(std::move(variable));
  }
  cluster members(node_count, {}, {}, network);
  const auto first = members.start_worker("w1", 8);
  const auto second = members.start_worker("w2", 8);
  cluster_load load(members);
  std::mt19937 random{1871};
  std::size_t lost_sectors = 0;
  constexpr std::size_t rounds_max = 100;  // a kill meets an unsynced write only by chance
  for (std::size_t round = 0; round < rounds || (lost_sectors == 0 && round < rounds_max); ++round) {
    CAPTURE(round);
    REQUIRE(load.wait_for_more(1 + random() % 60));
    const auto victims = draw_victims(random);
    for (const std::size_t i : victims) members.kill(i);
    for (const std::size_t i : victims) lost_sectors += power[i].cut(members.data_folder(i), random);
    for (const std::size_t i : victims) members.start(i);
    members.wait_caught_up({0, 1, 2});
    for (std::size_t i = 0; i < node_count; ++i) {
      std::optional<v1::ClusterStatusResponse> told;
      REQUIRE(eventually([&] { return (told = members.status(i)).has_value(); }));
      CHECK(told->exclusion().empty());
    }
  }
  const auto wrong = load.finish();
  if (!wrong.empty()) UNSCOPED_INFO(members.logs());
  for (const auto& line : wrong) UNSCOPED_INFO(line);
  CHECK(wrong.empty());
  CHECK(lost_sectors > 0);
  WARN(rounds << " power cuts, " << load.acknowledged() << " tasks acknowledged, " << load.plans_ended()
              << " plans ended, " << lost_sectors << " sectors lost");
}

TEST_CASE("a node that loses its power at any write of cluster init is founded or can be, with all that it had") {
  std::mt19937 random{1872};
  std::size_t ends_at = 0;
  for (bool is_founded = false; !is_founded;) {
    REQUIRE(++ends_at < 200);
    CAPTURE(ends_at);
    cluster members(0);
    members.add_standalone(1);
    const auto before = members.connect()->create_task(task_of("noop"));
    REQUIRE(before);
    REQUIRE(members.stop(0) == 0);
    power_cut power;
    members.make_waiting(0);
    members.replace_program(0, hived_with(power.environment({ends_at}), members.folder() / "hived"), {});
    is_founded = start_and_found(members);
    members.kill(0);
    power.cut(members.data_folder(0), random);

    members.replace_program(0, program("hived"), {});
    members.start(0);
    if (!is_founded)
      UNSCOPED_INFO(members.ctl_at(0, {"cluster", "init"}).output);  // refused if only the answer was lost
    members.wait_leader();
    const auto connection = members.connect();
    CHECK(connection->get_task(before->id));
    CHECK(connection->create_task(task_of("noop")));
    CHECK(members.ctl({"debug", "check"}).status == 0);
  }
  WARN(ends_at - 1 << " writes and syncs");
  CHECK(ends_at > 2);
}
