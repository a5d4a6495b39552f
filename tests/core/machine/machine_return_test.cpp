// Leases that end without a verdict.
#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;
using ids = std::vector<std::uint64_t>;

TEST_CASE("a task that had not started is not blamed for a lost worker") {
  core_limits limits;
  limits.poison_workers_lost = 1;
  machine_fixture hive{limits};
  const auto culprit = hive.created();
  const auto bystander = hive.created();
  auto worker = hive.registered();
  REQUIRE(hive.leased(worker, 2).size() == 2);
  hive.start(worker, culprit);
  hive.end_worker(worker, true);
  CHECK(hive.status(culprit).workers_lost() == 1);
  hive.cancel(culprit);  // it would run alone next
  CHECK(hive.status(bystander).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(bystander).reason() == v1::REASON_WORKER_LOST);
  CHECK(hive.status(bystander).workers_lost() == 0);
  // It may have ended its worker before it could say that it had started: from now on that is said first.
  worker = hive.registered();
  REQUIRE(hive.leased(worker) == ids{bystander});
  CHECK(hive.out.assignments[0].message.must_confirm_start());
  CHECK_FALSE(hive.complete(worker, bystander, 2).has_status());
}

TEST_CASE("an assignment's attempts left count failures, and neither lost workers nor earlier runs") {
  core_limits limits;
  limits.retry_attempts = 2;
  machine_fixture hive{limits};
  const auto task = hive.created();
  auto worker = hive.registered();
  const auto attempts_left = [&] {
    REQUIRE(hive.leased(worker) == ids{task});
    return hive.out.assignments[0].message.attempts_left();
  };
  CHECK(attempts_left() == 2);
  hive.end_worker(worker, true);
  worker = hive.registered();
  CHECK(attempts_left() == 2);
  hive.fail(worker, task, 2, true);
  hive.now += 10'000;
  hive.tick();
  CHECK(attempts_left() == 1);
  hive.fail(worker, task, 3, true);
  REQUIRE(hive.status(task).state() == v1::TASK_STATE_FAILED);
  hive.retry(task);
  CHECK(attempts_left() == 2);
}

TEST_CASE("a task that is given back again and again fails in the end") {
  core_limits limits;
  limits.returns_max = 3;
  machine_fixture hive{limits};
  auto worker = hive.registered();
  const auto task = hive.created();
  const auto give_back = [&](std::uint32_t number, bool is_untouched) {
    auto said = hive.report(task, number);
    said.mutable_returned()->set_why("no room");
    said.mutable_returned()->set_is_untouched(is_untouched);
    REQUIRE(is_ok(hive.say(worker, said).status()));
  };
  REQUIRE(hive.leased(worker) == ids{task});
  give_back(1, true);
  CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
  REQUIRE(hive.leased(worker) == ids{task});
  hive.end_worker(worker, true);
  CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
  worker = hive.registered();
  REQUIRE(hive.leased(worker) == ids{task});
  const auto again = hive.register_worker(hive.worker_spec("w"), {});
  worker = again.worker();
  CHECK(hive.status(task).returns() == 1);  // neither the line nor the lost worker counts
  REQUIRE(hive.leased(worker) == ids{task});
  give_back(4, false);
  CHECK(hive.status(task).state() == v1::TASK_STATE_SCHEDULED);
  hive.now += 10'000;
  hive.tick();
  REQUIRE(hive.leased(worker) == ids{task});
  give_back(5, false);
  CHECK(hive.status(task).state() == v1::TASK_STATE_FAILED);
  CHECK(hive.status(task).reason() == v1::REASON_RETURNED_TOO_OFTEN);
  CHECK(hive.status(task).reason_text() == "workers returned the task 3 times in a row; the last time: no room");
  REQUIRE(is_ok(hive.retry(task).status()));
  CHECK(hive.status(task).returns() == 0);
}

TEST_CASE("an attempt that has timed out before it started is not counted, but only three times in a row") {
  machine_fixture hive;
  const auto worker = hive.registered();
  v1::TaskSpec spec = hive.spec();
  spec.mutable_timeouts()->set_run_ms(1000);
  spec.mutable_retry()->set_max_attempts(1);
  const auto task = hive.created(spec);
  const bool has_started = GENERATE(false, true);
  std::uint32_t attempts = 0;
  while (hive.leased(worker) == ids{task} && ++attempts < 10) {
    if (has_started) hive.start(worker, task);
    hive.now += 1000;
    hive.tick();
    auto said = hive.report(task, attempts);
    said.mutable_returned()->set_is_untouched(true);
    REQUIRE(is_ok(hive.say(worker, said).status()));
    hive.now += 10'000;
    hive.tick();
  }
  CHECK(attempts == (has_started ? 1 : 4));
  CHECK(hive.status(task).state() == v1::TASK_STATE_FAILED);
  CHECK(hive.status(task).reason() == v1::REASON_RUN_TIMEOUT);
}

TEST_CASE("a failed attempt ends a row of returns") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  auto said = hive.report(task, 1);
  said.mutable_returned();
  hive.say(worker, said);
  CHECK(hive.status(task).returns() == 1);
  hive.now += 10'000;
  hive.tick();
  hive.leased(worker);
  hive.fail(worker, task, 2, true);
  CHECK(hive.status(task).returns() == 0);
}

TEST_CASE("leases that a worker does not have are taken back, those of its present session only") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto missing = hive.created();
  const auto other_attempt = hive.created();
  const auto kept = hive.created();
  REQUIRE(hive.leased(worker, 3).size() == 3);
  v1::Command command;
  auto& reclaim = *command.mutable_reclaim_leases();
  reclaim.set_worker_id(worker.id());
  reclaim.set_session(worker.session() + 1);
  for (const auto& [task, number] :
       std::vector<std::pair<std::uint64_t, std::uint32_t>>{{missing, 1}, {other_attempt, 2}, {12345, 1}}) {
    auto& lease = *reclaim.add_tasks();
    lease.set_task_id(task);
    lease.set_attempt(number);
  }
  CHECK(hive.apply(command).status().field() == "session");
  CHECK(hive.status(missing).state() == v1::TASK_STATE_LEASED);
  reclaim.set_session(worker.session());
  CHECK(hive.apply(command).count() == 1);
  CHECK(hive.out.freed_slots.size() == 1);
  CHECK(hive.status(missing).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(missing).reason() == v1::REASON_LEASE_RETURNED);
  CHECK(hive.status(other_attempt).state() == v1::TASK_STATE_LEASED);
  CHECK(hive.status(kept).state() == v1::TASK_STATE_LEASED);
}

TEST_CASE("a worker that returns whatever it gets takes a task more and more rarely, not in a loop") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  std::uint32_t attempts = 0;
  for (const auto end = hive.now + 10'000; hive.now < end; hive.now += 10) {
    hive.tick();
    while (!hive.leased(worker).empty()) {
      REQUIRE(++attempts < 100);
      auto said = hive.report(task, attempts);
      said.mutable_returned();
      REQUIRE(is_ok(hive.say(worker, said).status()));
    }
  }
  CHECK(attempts == 4);  // after 0, 1, 3 and 7 s
}
