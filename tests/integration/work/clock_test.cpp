// Nodes and workers whose wall clock is wrong, or jumps while they run.
#include <csignal>

#include <catch2/catch.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/support/node_fixture.hpp"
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

v1::TaskSpec quick_retry(const std::string& type, unsigned attempts) {
  auto spec = task_of(type, attempts);
  spec.mutable_retry()->set_backoff_initial_ms(200);
  spec.mutable_retry()->set_backoff_max_ms(200);
  return spec;
}

v1::PlanDocument plan_with_deadline(std::int64_t deadline_ms) {
  v1::PlanDocument document;
  document.set_name("too-long");
  document.set_deadline_ms(deadline_ms);
  auto& step = *document.add_steps();
  step.set_name("only");
  step.mutable_task()->set_type("nobody_does_this");
  return document;
}

/// Retries, timeouts, deadlines and cancel grace, each within seconds although they would take a day by the clock.
/// There is a worker.
void check_timers(const node& served) {
  const auto connection = served.connect();
  const auto failing = take(connection->create_task(quick_retry("fail", 4))).id;
  auto queued = task_of("nobody_does_this");
  queued.mutable_timeouts()->set_queue_ms(400);
  const auto lost = take(connection->create_task(queued)).id;
  auto limited = task_of("nobody_does_this");
  limited.mutable_timeouts()->set_total_ms(400);
  const auto late = take(connection->create_task(limited)).id;
  const auto plan = plan_id{take(connection->submit_plan(plan_with_deadline(400))).plan_id()};

  // Its worker is stopped, so that it does not confirm.
  const auto deaf_worker = served.start_worker("deaf", 1, {"deaf"});
  auto deaf = task_of("hang");
  deaf.add_required_capabilities("deaf");
  const auto held = take(connection->create_task(deaf)).id;
  REQUIRE(eventually([&] { return take(connection->get_task(held)).status().state() == v1::TASK_STATE_RUNNING; }));
  deaf_worker.signal(SIGSTOP);
  take(connection->cancel_task(held, {}, 300ms));
  const auto canceled = take(connection->wait_task(held, 30s));
  CHECK(canceled.status().state() == v1::TASK_STATE_CANCELED);
  CHECK(canceled.status().reason_text() == "the worker did not confirm the cancellation within the grace period");

  CHECK(take(connection->wait_task(failing, 30s)).status().attempt() == 4);
  CHECK(take(connection->wait_task(lost, 30s)).status().reason() == v1::REASON_QUEUE_TIMEOUT);
  CHECK(take(connection->wait_task(late, 30s)).status().reason() == v1::REASON_TOTAL_TIMEOUT);
  CHECK(take(connection->wait_plan(plan, 30s)).status().reason() == v1::REASON_PLAN_DEADLINE);
}

int count_of(const std::string& text, const std::string& part) {
  int count = 0;
  for (auto at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++count;
  return count;
}

double metric_of(const node& served, const std::string& name) {
  const auto page = http_get(served.metrics_port(), "/metrics").body;
  const auto at = page.find("\n" + name + " ");
  REQUIRE(at != std::string::npos);
  return std::stod(page.substr(at + name.size() + 2));
}

constexpr double day_s = 86'400;

}  // namespace

TEST_CASE("a clock that jumps a day ahead for a moment stops nothing, and is told once") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  node served({}, clock.environment());
  const auto worker = served.start_worker("w", 4);
  const auto connection = served.connect();
  const auto failing = take(connection->create_task(quick_retry("fail", 8))).id;
  clock.shift(24h);
  REQUIRE(eventually([&] { return metric_of(served, "hive_clock_ahead_of_log_seconds") > day_s - 60; }));
  const auto inside = take(connection->create_task(task_of("noop"))).id;
  const auto created = take(connection->wait_task(inside, 30s)).status().created_unix_ms();
  CHECK(served.ctl({"status"}).output.find("ahead of the log's time") != std::string::npos);
  clock.shift(0h);
  REQUIRE(eventually([&] { return metric_of(served, "hive_clock_ahead_of_log_seconds") < 60; }));
  CHECK(served.ctl({"status"}).output.find("the log's time") == std::string::npos);
  CHECK(take(connection->wait_task(failing, 60s)).status().attempt() == 8);
  check_timers(served);
  const auto after = take(connection->create_task(task_of("noop"))).id;
  CHECK(take(connection->get_task(after)).status().created_unix_ms() - created < 600'000);
  CHECK(count_of(served.hived().output(), "the wall clock differs from the log's time") == 1);
  CHECK(count_of(served.hived().output(), "agrees with the log's time again") == 1);
}

TEST_CASE("a node whose log is a day ahead of its clock goes on with the log after each start") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path(), 24h};
  node served({}, clock.environment());
  {
    const auto connection = served.connect();
    take(connection->create_task(task_of("by_hand")));
  }
  clock.shift(0h);
  for (const bool is_killed : {false, true}) {
    if (is_killed) {
      served.kill();
    } else {
      REQUIRE(served.stop() == 0);
    }
    served.start();
    CHECK(metric_of(served, "hive_clock_ahead_of_log_seconds") < -day_s + 60);
    CHECK(served.ctl({"status"}).output.find("behind the log's time") != std::string::npos);
    const auto worker = served.start_worker("w", 4);
    check_timers(served);
  }
}

TEST_CASE("a start with a clock that is a month ahead takes no history with it") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  node served({"--set", "tasks.retention_ms=40000", "--set", "events.retention_ms=40000"}, clock.environment());
  const auto connection = served.connect();
  const auto ended = take(connection->create_task(task_of("by_hand"))).id;
  take(connection->cancel_task(ended));
  REQUIRE(served.stop() == 0);
  clock.shift(30 * 24h);
  served.start();
  // What was due has fired when this timer has.
  auto spec = task_of("nobody_does_this");
  spec.mutable_timeouts()->set_queue_ms(100);
  take(connection->wait_task(take(connection->create_task(spec)).id, 30s));
  CHECK(connection->get_task(ended));
  CHECK(eventually([&] { return !connection->get_task(ended); }, 90s));
}

TEST_CASE("a worker whose clock is an hour behind is named") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path(), -1h};
  node served;
  const auto worker = served.start_worker("late", 1, {}, clock.environment());
  REQUIRE(eventually([&] { return metric_of(served, "hive_clock_worker_skew_seconds") < -3'500; }));
  const auto shown = served.ctl({"worker", "get", "late"});
  CHECK(shown.output.find("behind the node's") != std::string::npos);
  CHECK(eventually([&] {
    return count_of(served.hived().output(), "the clock of a worker differs from this node's ahead_s=-3600") == 1 ||
           count_of(served.hived().output(), "the clock of a worker differs from this node's ahead_s=-3599") == 1;
  }));
}
