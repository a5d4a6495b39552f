// Attempts that are over stay known, of tasks that have gone on since.
#include <catch2/catch.hpp>

#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct history_fixture : machine_fixture {
  /// Leases the task, runs it for a second, and has it fail.
  void fail_once(const v1::Worker& worker, std::uint64_t task, std::uint32_t attempt) {
    while (status(task).state() != v1::TASK_STATE_QUEUED) {
      now = status(task).due_unix_ms();
      REQUIRE(is_ok(tick().status()));
    }
    REQUIRE(leased(worker) == std::vector{task});
    now += 10;
    start(worker, task, attempt);
    now += 1'000;
    fail(worker, task, attempt, true);
  }
};

}  // namespace

TEST_CASE("an attempt that failed is kept with its times, its worker and its message") {
  history_fixture hive;
  const auto task = hive.created();
  const auto worker = hive.registered();
  hive.now += 500;
  hive.fail_once(worker, task, 1);
  const auto status = hive.status(task);
  REQUIRE(status.past_attempts_size() == 1);
  const v1::PastAttempt& one = status.past_attempts(0);
  CHECK(one.attempt() == 1);
  CHECK(one.worker_id() == worker.id());
  CHECK(one.leased_unix_ms() - one.queued_unix_ms() == 500);
  CHECK(one.started_unix_ms() - one.leased_unix_ms() == 10);
  CHECK(one.ended_unix_ms() - one.started_unix_ms() == 1'000);
  CHECK(one.reason() == v1::REASON_HANDLER_ERROR);
  CHECK(one.text() == "boom");
}

TEST_CASE("the attempt that ended the task is kept once somebody has it run again") {
  history_fixture hive;
  const auto task = hive.created();
  const auto worker = hive.registered();
  hive.leased(worker);
  hive.start(worker, task);
  hive.fail(worker, task, 1, false);
  CHECK(hive.status(task).past_attempts().empty());
  const auto ended = hive.now;
  hive.now += 60'000;
  REQUIRE(is_ok(hive.retry(task).status()));
  REQUIRE(hive.status(task).past_attempts_size() == 1);
  CHECK(hive.status(task).past_attempts(0).ended_unix_ms() == ended);
  CHECK(hive.status(task).past_attempts(0).reason() == v1::REASON_HANDLER_ERROR);
}

TEST_CASE("a lost worker ends an attempt, and the last ten are kept") {
  history_fixture hive;
  auto spec = machine_fixture::spec();
  spec.mutable_retry()->set_max_attempts(50);
  const auto task = hive.created(spec);
  const auto first = hive.registered("first");
  hive.leased(first);
  hive.start(first, task);
  hive.end_worker(first, true);
  REQUIRE(hive.status(task).past_attempts_size() == 1);
  CHECK(hive.status(task).past_attempts(0).reason() == v1::REASON_WORKER_LOST);
  const auto second = hive.registered("second");
  for (std::uint32_t attempt = 2; attempt <= 14; ++attempt) hive.fail_once(second, task, attempt);
  const auto status = hive.status(task);
  REQUIRE(status.past_attempts_size() == 10);
  CHECK(status.past_attempts(0).attempt() == 5);
  CHECK(status.past_attempts(9).attempt() == 14);
}

TEST_CASE("what completes at once has nothing to keep") {
  history_fixture hive;
  const auto task = hive.created();
  const auto worker = hive.registered();
  hive.leased(worker);
  hive.complete(worker, task);
  CHECK(hive.status(task).past_attempts().empty());
}
