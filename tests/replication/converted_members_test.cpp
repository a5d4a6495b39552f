// Converted members have different states, and must end with one. chaos_profile::conversions has the general case.
#include <catch2/catch.hpp>

#include "tests/replication/chaos.hpp"

namespace hive::replication::testing {
namespace {

constexpr std::uint64_t old_commands = 20;

/// Gives each member a log and a state as an older release leaves them. A majority has all the commands. Each member
/// has applied a different part of them, under rules that give another state than today's.
void convert_members(simulated_cluster& cluster) {
  const std::uint64_t first_complete = cluster.random().below(cluster.size());
  for (std::uint32_t number = 1; number <= cluster.size(); ++number) {
    cluster.crash(number);
    simulated_disk& disk = cluster.node(number).disk;
    const bool is_complete = (number + first_complete) % cluster.size() <= cluster.size() / 2;
    const std::uint64_t stored = is_complete ? old_commands : cluster.random().below(old_commands);
    const std::uint64_t applied = cluster.random().below(stored + 1);
    state_point point = disk.log->load().applied;
    for (std::uint64_t i = 1; i <= stored; ++i) {
      const std::string command = write_command(0, 0);
      disk.log->append(founding_index + i,
                       std::make_shared<const log_entry>(log_entry{2, entry_type::command, command}));
      if (i > applied) continue;
      disk.state.apply(command + "under the old rules");
      point.index = founding_index + i;
      point.term = 2;
    }
    disk.log->save_vote(2, node_id{});
    disk.log->save_applied(point);
    disk.state.origin = number;
    mark_converted(*disk.log, {.id = number});
    disk.commit();
  }
}

/// Starts, crashes and separates members at random, so that leaders change while states are being fetched.
void disturb(simulated_cluster& cluster) {
  random_source& random = cluster.random();
  const auto any = [&] { return static_cast<std::uint32_t>(1 + random.below(cluster.size())); };
  for (int round = 0; round < 60; ++round) {
    const std::uint32_t leader = cluster.leader();
    const std::uint32_t member = leader != 0 && random.one_in(2) ? leader : any();
    const std::uint64_t action = random.below(8);
    if (action == 0) cluster.crash(member);
    if (action == 1) cluster.stall(member, 500);
    if (action == 2 && leader != 0) cluster.write(leader, 2);
    if (action > 2) cluster.restart(any());
    cluster.run_until(cluster.now() + random.below(150));
  }
}

}  // namespace

TEST_CASE("converted members agree on one state and keep every committed entry, whoever leads or crashes") {
  std::uint64_t copies = 0;
  std::uint64_t elections = 0;
  constexpr std::uint64_t seeds = 400;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    simulation_knobs knobs;
    knobs.nodes = knobs.founders = seed % 2 == 0 ? 3 : 5;
    knobs.options = small_options();
    knobs.knows_folders = false;
    knobs.copies_logs = true;
    knobs.delay_ms_max = seed % 3 == 0 ? 80 : 10;
    knobs.disk_ms_max = 5;
    knobs.drop = 30;
    knobs.duplicate = 30;
    knobs.crash = 20;
    simulated_cluster cluster{seed, knobs};
    convert_members(cluster);
    disturb(cluster);
    cluster.heal();
    const bool has_converged = cluster.run_for(30'000, [&] { return cluster.is_converged(); });
    cluster.check_end();
    INFO("seed " << seed << cluster.describe());
    REQUIRE(cluster.violation() == std::string{});
    REQUIRE(has_converged);
    REQUIRE(cluster.node(1).disk.state.commands >= old_commands + cluster.acknowledged());
    copies += cluster.snapshots();
    elections += cluster.elections();
  }
  CHECK(copies > 3 * seeds);
  CHECK(elections > 2 * seeds);
}

TEST_CASE("of converted members with the same log, the one that had applied all of it is elected") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    simulated_cluster cluster{seed, {.copies_logs = true, .options = small_options(), .faults = {}}};
    REQUIRE(cluster.run_for(30'000, [&] { return cluster.is_converged(); }));
    const std::uint32_t exact = cluster.leader();
    cluster.write(exact, 1);
    const auto has_entry = [&](std::uint32_t number) {
      return cluster.status(number).last == cluster.status(exact).last;
    };
    REQUIRE(cluster.run_for(
        1000, [&] { return cluster.acknowledged() == 1 && has_entry(1) && has_entry(2) && has_entry(3); }));
    cluster.take_image(exact);  // makes what it has applied durable
    for (std::uint32_t number = 1; number <= 3; ++number) cluster.convert(number);
    cluster.heal();
    REQUIRE(cluster.run_for(30'000, [&] { return cluster.is_converged(); }));
    INFO("seed " << seed << cluster.describe());
    CHECK(cluster.leader() == exact);
  }
}

}  // namespace hive::replication::testing
