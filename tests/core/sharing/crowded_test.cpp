// Shelved lines and turn indexes save work, and never change which task starts.
#include <array>
#include <catch2/catch.hpp>
#include <cstddef>
#include <cstdint>
#include <string>

#include "tests/core/sharing/counted_usage.hpp"
#include "tests/core/sharing/crowded_history.hpp"
#include "tests/lengths/sized.hpp"

using namespace hive;
using namespace hive::core;

TEST_CASE("with many queues and types, offers lease the same tasks as rules that visit every line and signature") {
  // Of eight seeds each. They were recorded without shelves and turn indexes, and never change.
  constexpr std::array<std::uint64_t, 3> recorded{0x23bd8c5f630b5ec6ULL, 0x8fa7487236187106ULL, 0x8cd2e9a0963c9812ULL};
  std::uint64_t seed = 0;
  for (const std::uint64_t expected : recorded) {
    content_hash digest;
    for (int i = 0; i < 8; ++i) {
      crowded_history history{++seed};
      for (int step = 0; step < 500; ++step) history.act();
      CHECK(history.lease_count() >= 20);
      digest.add(history.digest());
    }
    CAPTURE(seed);
    CHECK(digest.value() == expected);
  }
}

TEST_CASE("with many queues and types, a follower that restarts writes the same rows, and the figures are right") {
  for (std::uint64_t seed = 101; seed <= hive::test::sized(102U, 109U); ++seed) {
    CAPTURE(seed);
    crowded_history history{seed};
    busy_fixture& hive = history.hive;
    hive.rules.flush(hive.tables);
    memory_tables rows = hive.tables;
    std::size_t replayed = hive.log.size();
    for (int round = 0; round < 12; ++round) {
      CAPTURE(round);
      for (int step = 0; step < 25; ++step) history.act();
      machine follower;
      REQUIRE(follower.load(rows));
      effects out;
      for (; replayed < hive.log.size(); ++replayed) follower.apply(hive.log[replayed], rows, out);
      follower.flush(rows);
      const v1::StatusResponse status = hive.node_status();
      REQUIRE(rows == hive.tables);
      std::uint64_t not_held_up = 0;
      for (const auto& type : status.tasks()) not_held_up += type.by_state(v1::TASK_STATE_QUEUED) - type.held_up();
      CHECK(not_held_up == hive.rules.startable());
      check_usage_lists(hive);
    }
  }
}

TEST_CASE("the list of queues finds the longest wait among many task types") {
  limit_fixture hive;
  constexpr std::int64_t delay_ms = 60'000;
  v1::TaskSpec spec = limit_fixture::asking({});
  spec.set_delay_ms(delay_ms);
  for (int i = 0; i < 20; ++i) {
    spec.set_type("delayed-" + std::to_string(i));
    hive.created(spec);
  }
  spec.set_type("waiting");
  spec.clear_delay_ms();
  const std::int64_t since = hive.status(hive.created(spec)).queued_unix_ms();
  hive.now += delay_ms;
  hive.tick();
  const v1::QueueView queue = all_queues(hive).front();
  CHECK(queue.waiting() == 21);
  CHECK(queue.oldest_queued_unix_ms() == since);
}
