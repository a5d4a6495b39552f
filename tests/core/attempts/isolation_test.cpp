// A task fails as poison only if it loses a worker on which it ran alone. A task that has blocked a worker's
// process runs alone too.
#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/core/admission/limit_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct crashing_fixture : limit_fixture {
  /// Leases and starts all that the worker gets.
  std::vector<std::uint64_t> start_all(const v1::Worker& on) {
    const auto ids = leased(on, 100);
    for (const auto id : ids) REQUIRE(is_ok(start(on, id, status(id).attempt()).status()));
    return ids;
  }
  /// The worker's process is started again.
  void crash() {
    auto again = worker.spec();
    again.set_incarnation(again.incarnation() + 1);
    worker = register_worker(again).worker();
    check_tables();
  }
  /// The worker leaves and names the task that has blocked it. A fresh one replaces it.
  void leave_blocked_by(std::uint64_t blocker) {
    v1::Command command;
    command.mutable_end_worker()->set_worker_id(worker.id());
    command.mutable_end_worker()->set_blocker_task_id(blocker);
    const v1::Outcome left = apply(std::move(command));
    REQUIRE(is_ok(left.status()));
    worker = registered("after " + std::to_string(worker.id()));
    check_tables();
  }
  /// Two tasks that have lost three workers together.
  std::pair<std::uint64_t, std::uint64_t> two_suspects() {
    const auto first = created();
    const auto second = created();
    for (int i = 0; i < 3; ++i) {
      REQUIRE(start_all(worker).size() == 2);
      crash();
    }
    return {first, second};
  }
  /// A worker that runs one task, which goes ahead of the suspects.
  std::pair<v1::Worker, std::uint64_t> busy_worker(const std::string& name) {
    const auto busy = registered(name);
    const auto id = created(spec("analysis", 9));
    REQUIRE(leased(busy) == std::vector{id});
    return {busy, id};
  }
};

}  // namespace

TEST_CASE("only the task that crashes workers fails as poison, and its neighbours complete") {
  crashing_fixture hive;
  std::vector<std::uint64_t> tasks;
  tasks.reserve(40);
  for (int i = 0; i < 40; ++i) tasks.push_back(hive.created());
  const auto poison = tasks.at(GENERATE(0U, 17U, 39U));
  int crashes = 0;
  for (auto ids = hive.start_all(hive.worker); !ids.empty(); ids = hive.start_all(hive.worker)) {
    if (std::find(ids.begin(), ids.end(), poison) != ids.end()) {
      hive.crash();
      REQUIRE(++crashes <= 4);
      continue;
    }
    for (const auto id : ids) hive.complete(hive.worker, id, hive.status(id).attempt());
  }
  CHECK(hive.status(poison).reason() == v1::REASON_POISON);
  CHECK(hive.count(v1::TASK_STATE_COMPLETED) == 39);
  CHECK(crashes == 4);
}

TEST_CASE("a task is not blamed while its worker also held one that had not reported its start") {
  crashing_fixture hive;
  const auto bystander = hive.created();
  hive.created();
  for (int i = 0; i < 3; ++i) {
    hive.leased(hive.worker, 2);
    hive.start(hive.worker, bystander, hive.status(bystander).attempt());
    hive.crash();
  }
  CHECK(hive.status(bystander).state() == v1::TASK_STATE_QUEUED);
}

TEST_CASE("a worker gets nothing else while it runs a suspect, also after a reconnect") {
  crashing_fixture hive;
  const auto [first, second] = hive.two_suspects();
  const auto plain = hive.created();
  CHECK(hive.start_all(hive.worker) == std::vector{first});
  hive.worker = hive.register_worker(hive.worker.spec(), {{first, 4}}).worker();
  CHECK(hive.lease_count() == 0);
  hive.check_tables();
  hive.complete(hive.worker, first, 4);
  CHECK(hive.start_all(hive.worker) == std::vector{second});
  hive.fail(hive.worker, second, 4, true);
  CHECK(hive.start_all(hive.worker) == std::vector{plain});
}

TEST_CASE("one busy worker empties itself for a suspect, and the others go on") {
  crashing_fixture hive;
  const auto [suspect, other] = hive.two_suspects();
  hive.cancel(other);
  const auto [reserved, its_task] = hive.busy_worker("a");
  const auto working = hive.busy_worker("b").first;
  const auto plain = hive.created();
  CHECK(hive.leased(reserved, 3).empty());
  CHECK(hive.status(suspect).reason() == v1::REASON_WAITS_TO_RUN_ALONE);
  hive.now += 5'000;
  hive.tick();
  CHECK(hive.leased(working, 3) == std::vector{plain});
  const auto later = hive.created();
  hive.check_tables();

  SECTION("the suspect starts when the worker is empty") {
    hive.complete(reserved, its_task);
    CHECK(hive.leased(reserved, 3) == std::vector{suspect});
  }
  SECTION("a cancel of the suspect frees the worker") {
    hive.cancel(suspect);
    CHECK(hive.leased(reserved, 3) == std::vector{later});
  }
  SECTION("the worker does not wait for ever") {
    hive.now += 300'000;
    CHECK(hive.leased(reserved, 3) == std::vector{suspect, later});
  }
  hive.check_tables();
}

TEST_CASE("a task that has blocked a worker's process runs its next two attempts alone") {
  crashing_fixture hive;
  const auto blocker = hive.created();
  const auto bystander = hive.created();
  REQUIRE(hive.start_all(hive.worker) == std::vector{blocker, bystander});
  hive.leave_blocked_by(blocker);
  for (int i = 0; i < 2; ++i) {
    CHECK(hive.start_all(hive.worker) == std::vector{blocker});
    hive.leave_blocked_by(0);
  }
  CHECK(hive.start_all(hive.worker) == std::vector{blocker, bystander});
}

TEST_CASE("a task that has blocked a worker's process keeps no other task from a busy worker") {
  crashing_fixture hive;
  const auto long_job = hive.created();
  const auto blocker = hive.created();
  REQUIRE(hive.start_all(hive.worker) == std::vector{long_job, blocker});
  hive.leave_blocked_by(blocker);
  CHECK(hive.start_all(hive.worker) == std::vector{long_job});
  const auto mail = hive.created();
  CHECK(hive.start_all(hive.worker) == std::vector{mail});
}

TEST_CASE("a worker cannot name a task that it never had as its blocker") {
  crashing_fixture hive;
  const auto first = hive.created();
  const auto second = hive.created();
  hive.leave_blocked_by(GENERATE_COPY(values({first, second + 1})));
  CHECK(hive.start_all(hive.worker) == std::vector{first, second});
}
