// Schedules while the lead changes: each time fires once, whoever leads.
#include <algorithm>

#include "tests/actors/replicator/cluster_fixture.hpp"
#include "tests/actors/timers/schedule_scene.hpp"

using namespace hive;
using namespace hive::test;
using std::chrono::milliseconds;

TEST_CASE_METHOD(cluster_fixture, "leaders that are killed around fire times lose none and double none") {
  found(3);
  auto leader = await_leader();
  auto request = schedule_every("s", 1000);
  request.mutable_spec()->set_catch_up(v1::CATCH_UP_ALL);
  const auto made = call<v1::SetScheduleResponse>(plans(leader), request);
  REQUIRE(made);
  const std::int64_t first = made->next(0).unix_ms();
  for (int round = 0; round < 12; ++round) {
    // Up to a moment before, at or after a time, a little later each round.
    const std::int64_t now = log_now_unix_ms(*members.at(leader).context);
    advance(milliseconds(1000 - now % 1000 + 970 + 5 * round));
    stop(leader);
    const auto stopped = leader;
    leader = await_leader();
    start(stopped);
  }
  advance(milliseconds(3'000));
  const std::int64_t last = log_now_unix_ms(*members.at(leader).context) / 1000 * 1000;
  const auto fired = times_told(*members.at(leader).store->read(), "schedule.fired");
  REQUIRE_FALSE(fired.empty());
  CHECK(fired.front() == first);
  for (std::size_t i = 1; i < fired.size(); ++i) CHECK(fired[i] - fired[i - 1] == 1000);
  CHECK(last - fired.back() <= 1000);
  CHECK(times_told(*members.at(leader).store->read(), "schedule.skipped").empty());
  check_same_state();
}

TEST_CASE_METHOD(cluster_fixture, "only the node that leads fires") {
  found(3);
  const auto leader = await_leader();
  REQUIRE(call<v1::SetScheduleResponse>(plans(leader), schedule_every("s", 1000)));
  for (const auto& [id, node] : members) {
    if (id != leader) cut(leader, id);
  }
  advance(milliseconds(5'000));  // it has lost its majority, and another one leads
  heal();
  advance(milliseconds(5'000));
  const auto now = await_leader();
  const auto fired = times_told(*members.at(now).store->read(), "schedule.fired");
  CHECK(std::adjacent_find(fired.begin(), fired.end(), std::greater_equal<>()) == fired.end());
  CHECK(fired.size() >= 5);
  check_same_state();
}
