// Members of a cluster whose wall clocks do not agree.
#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/integration/support/shifted_clock.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

template <class T>
T take(result<T> answer) {
  if (!answer) FAIL(to_string(answer.failure()));
  return std::move(*answer);
}

std::vector<std::string> under(const shifted_clock& clock) {
  std::vector<std::string> prefix{"/usr/bin/env"};
  for (const auto& variable : clock.environment()) prefix.push_back(variable);
  return prefix;
}

}  // namespace

TEST_CASE("a short-lived leader whose clock is a day ahead stops no timer of the cluster") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path(), 24h};
  cluster_network network;
  network.prefixes = {under(clock)};
  cluster members(3, {}, {}, network);
  const auto connection = members.connect();
  const auto worker = members.start_worker("w", 2);
  REQUIRE(eventually([&] {
    if (members.wait_leader() == 0) return true;
    static_cast<void>(members.ctl({"cluster", "transfer", "1"}));
    return false;
  }));
  auto failing = task_of("fail", 5);
  failing.mutable_retry()->set_backoff_initial_ms(500);
  failing.mutable_retry()->set_backoff_max_ms(500);
  const auto begun = take(connection->create_task(failing)).id;
  // Its clock is wrong and it leads, but the others' are right: so is the log's.
  const auto created = take(connection->get_task(begun)).status().created_unix_ms();
  const auto now =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
          .count();
  CHECK(std::abs(created - now) < 60'000);
  REQUIRE(eventually([&] { return members.ctl_at(1, {"status"}).output.find("clock") == std::string::npos; }));
  CHECK(members.ctl_at(0, {"status"}).output.find("ahead of the log's time") != std::string::npos);
  CHECK(eventually([&] {
    return members.ctl({"cluster", "status"}).output.find("the clock of node 2 is 1d behind node 1's") !=
           std::string::npos;
  }));
  CHECK(eventually([&] {
    return http_get(members.metrics_port(0), "/metrics").body.find("hive_clock_peer_skew_seconds{peer=\"3\"} -86") !=
           std::string::npos;
  }));
  members.kill(0);
  members.wait_leader();
  const auto ended = take(connection->wait_task(begun, 60s));
  CHECK(ended.status().state() == v1::TASK_STATE_FAILED);
  CHECK(ended.status().failures() == 5);
  // An assignment that was lost with the leader takes an attempt number, and is no failure.
  const auto lost = std::ranges::count_if(ended.status().past_attempts(), [](const v1::PastAttempt& past) {
    return past.reason() == v1::REASON_LEASE_RETURNED || past.reason() == v1::REASON_WORKER_LOST;
  });
  CHECK(ended.status().attempt() == 5 + lost);
  auto queued = task_of("nobody_does_this");
  queued.mutable_timeouts()->set_queue_ms(500);
  const auto waiting = take(connection->create_task(queued)).id;
  CHECK(take(connection->wait_task(waiting, 30s)).status().reason() == v1::REASON_QUEUE_TIMEOUT);
}
