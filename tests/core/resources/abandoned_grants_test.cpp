#include <cstdint>

#include <catch2/catch.hpp>

#include "core/records/abandoned_rows.hpp"
#include "tests/core/resources/resource_fixture.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t day_ms = 86'400'000;

/// A worker with two GPUs. The task `stuck` runs on GPU 0, and does not stop when it is asked to.
class stuck_fixture : public resource_fixture {
 public:
  explicit stuck_fixture(std::uint32_t attempts_max = 1) : worker(register_worker(offered).worker()) {
    v1::TaskSpec made = asking({{"gpus", "1"}}, 500);
    made.mutable_retry()->set_max_attempts(attempts_max);
    stuck = created(made);
    REQUIRE(fill(worker) == task_ids{stuck});
    REQUIRE(items(stuck) == "0");
    start(worker, stuck);
  }

  void pass(std::int64_t ms) {
    now += ms;
    tick();
  }
  void pass_grace() { pass(core_limits{}.cancel_grace_ms); }
  void give_up() {
    cancel(stuck);
    pass_grace();
    REQUIRE(status(stuck).state() == v1::TASK_STATE_CANCELED);
  }
  void reclaim() {
    v1::Command command;
    v1::ReclaimLeases& body = *command.mutable_reclaim_leases();
    body.set_worker_id(worker.id());
    body.set_session(worker.session());
    body.add_tasks()->set_task_id(stuck);
    body.mutable_tasks(0)->set_attempt(1);
    REQUIRE(is_ok(apply(command).status()));
  }
  /// Requires that GPU 1 is given out and GPU 0 is not, even for prefetching. Returns a task that waits.
  std::uint64_t require_only_second_gpu() {
    const auto next = ask({{"gpus", "1"}});
    const auto waiting = ask({{"gpus", "1"}});
    REQUIRE(fill(worker, 4) == task_ids{next});
    CHECK(items(next) == "1");
    restart();
    CHECK(fill(worker, 4).empty());
    return waiting;
  }

  v1::WorkerSpec offered = with_pools({{"gpus", "[0,1]"}});
  v1::Worker worker;
  std::uint64_t stuck = 0;
};

}  // namespace

TEST_CASE_METHOD(stuck_fixture, "an attempt that the node has given up keeps its GPU until the worker has stopped it") {
  SECTION("canceled") { give_up(); }
  SECTION("purged") {
    give_up();
    REQUIRE(is_ok(purge(stuck).status()));
  }
  SECTION("timed out") {
    pass(500);
    pass_grace();
    REQUIRE(status(stuck).state() == v1::TASK_STATE_FAILED);
  }
  SECTION("ended by a client") {
    REQUIRE(is_ok(update(stuck, v1::TASK_STATE_FAILED, 1).status()));
    restart();
    pass_grace();
  }
  SECTION("the worker has reconnected") {
    give_up();
    worker = register_worker(offered, {{stuck, 1}}).worker();
  }
  SECTION("the worker was lost and has returned") {
    cancel(stuck);
    end_worker(worker, /*is_lost=*/true);
    restart();
    worker = register_worker(offered, {{stuck, 1}}).worker();
  }
  const auto waiting = require_only_second_gpu();
  reclaim();
  REQUIRE(fill(worker) == task_ids{waiting});
  CHECK(items(waiting) == "0");
  restart();
}

TEST_CASE_METHOD(stuck_fixture, "a worker does not stay reserved for a task that a stuck attempt keeps out") {
  ask({{"gpus", "2"}});
  pass(500);
  pass_grace();
  pass(10'000);
  const auto small = ask({{"gpus", "1"}});
  CHECK(fill(worker).empty());
  pass(60'000);
  CHECK(fill(worker) == task_ids{small});
  complete(worker, small);
  pass(60'000);
  const auto next = ask({{"gpus", "1"}});
  CHECK(fill(worker) == task_ids{next});
}

TEST_CASE("the retry of a timed-out attempt that still runs gets another GPU") {
  stuck_fixture node{2};
  node.pass(500);
  node.pass_grace();
  node.pass(600'000);
  REQUIRE(node.fill(node.worker) == resource_fixture::task_ids{node.stuck});
  CHECK(node.items(node.stuck) == "1");
  node.restart();
}

TEST_CASE_METHOD(stuck_fixture, "the GPU of an abandoned attempt becomes free without a report") {
  give_up();
  SECTION("the worker no longer lists it") { worker = register_worker(offered).worker(); }
  SECTION("the worker was lost, and no longer lists it") {
    end_worker(worker, /*is_lost=*/true);
    worker = register_worker(offered).worker();
  }
  SECTION("another process has replaced the worker") {
    offered.set_incarnation(2);
    worker = register_worker(offered, {{stuck, 1}}).worker();
  }
  SECTION("the worker has left") {
    end_worker(worker, /*is_lost=*/false);
    restart();
    worker = register_worker(offered, {{stuck, 1}}).worker();
  }
  SECTION("a day has passed") {
    pass(day_ms - 1);
    CHECK(tables.get(table::meta, abandoned_key({worker.id()}, {stuck}, 1)));
    pass(1);
  }
  const auto both = ask({{"gpus", "2"}});
  CHECK(fill(worker) == task_ids{both});
  restart();
}

TEST_CASE_METHOD(stuck_fixture, "the checker finds an abandoned attempt that nothing would release") {
  give_up();
  rules.flush(tables);
  REQUIRE(tables.erase(table::timer, timer_key(now + day_ms, timer_kind::worker_retention, worker.id())));
  CHECK_THAT(check(tables).DebugString(), Catch::Contains("abandoned attempt 1: has no timer"));
}

}  // namespace hive::core
