#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;
using names = std::vector<std::string>;
using ids = std::vector<std::uint64_t>;

namespace {
constexpr auto failed_precondition = v1::ERROR_CODE_FAILED_PRECONDITION;
}

TEST_CASE("a lost worker's running tasks are queued again, until they are poison") {
  machine_fixture hive;
  const auto task = hive.created();
  for (std::uint32_t i = 1; i <= 2; ++i) {
    const auto worker = hive.registered();
    REQUIRE(hive.leased(worker) == ids{task});
    hive.start(worker, task, i);
    const auto ended = hive.end_worker(worker, true);
    CHECK(ended.count() == 1);
    CHECK(hive.event_names() == names{"task.queued", "worker.lost"});
    CHECK(hive.status(task).reason() == v1::REASON_WORKER_LOST);
    CHECK(hive.status(task).workers_lost() == i);
  }
  const auto worker = hive.registered();
  hive.leased(worker);
  hive.start(worker, task, 3);
  hive.end_worker(worker, true);
  CHECK(hive.status(task).state() == v1::TASK_STATE_FAILED);
  CHECK(hive.status(task).reason() == v1::REASON_POISON);
  REQUIRE(is_ok(hive.retry(task).status()));
  CHECK(hive.status(task).workers_lost() == 0);
}

TEST_CASE("only workers lost in a row are counted") {
  machine_fixture hive;
  const auto task = hive.created();
  auto worker = hive.registered();
  hive.leased(worker);
  hive.start(worker, task);
  hive.end_worker(worker, true);
  CHECK(hive.status(task).workers_lost() == 1);
  worker = hive.registered();
  hive.leased(worker);
  hive.fail(worker, task, 2, true);
  CHECK(hive.status(task).workers_lost() == 0);
}

TEST_CASE("a worker that says goodbye is not lost") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  CHECK(hive.end_worker(worker, false).count() == 1);
  CHECK(hive.event_names() == names{"task.queued", "worker.deregistered"});
  CHECK(hive.status(task).workers_lost() == 0);
  CHECK(hive.status(task).reason() == v1::REASON_LEASE_RETURNED);
  CHECK(hive.end_worker(worker, false).is_replay());
  CHECK(hive.offer(worker).status().code() == failed_precondition);
  CHECK(hive.drain(worker).status().code() == failed_precondition);
}

TEST_CASE("a worker that comes back with the same process keeps what it still runs") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto kept = hive.created();
  const auto forgotten = hive.created();
  const auto other_attempt = hive.created();
  REQUIRE(hive.leased(worker, 3).size() == 3);
  const auto again = hive.register_worker(hive.worker_spec("w"), {{kept, 1}, {other_attempt, 7}, {12345, 1}});
  CHECK(again.id() == worker.id());
  CHECK(again.worker().session() == worker.session() + 1);
  REQUIRE(again.kept_size() == 1);
  CHECK(again.kept(0).task_id() == kept);
  CHECK(hive.status(kept).state() == v1::TASK_STATE_LEASED);
  CHECK(hive.status(forgotten).reason() == v1::REASON_LEASE_RETURNED);
  CHECK(hive.status(other_attempt).reason() == v1::REASON_LEASE_RETURNED);
  CHECK(hive.event_names() == names{"task.queued", "task.queued", "worker.registered"});
  CHECK(hive.out.events.back().worker().tasks_requeued() == 2);
  CHECK(is_ok(hive.complete(worker, kept).status()));
  CHECK(hive.offer(worker).status().field() == "session");
}

TEST_CASE("a worker that comes back as another process has lost its tasks") {
  machine_fixture hive;
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  hive.start(worker, task);
  const auto again = hive.register_worker(hive.worker_spec("w", 2), {{task, 1}});
  CHECK(again.id() == worker.id());
  CHECK(again.kept_size() == 0);
  CHECK(hive.status(task).reason() == v1::REASON_WORKER_LOST);
  CHECK(hive.status(task).workers_lost() == 1);
}

TEST_CASE("a drained worker stays drained over a reconnect, not over a restart") {
  machine_fixture hive;
  const auto worker = hive.registered();
  hive.drain(worker);
  CHECK(hive.register_worker(hive.worker_spec("w", 1)).worker().state() == v1::WORKER_STATE_DRAINING);
  CHECK(hive.register_worker(hive.worker_spec("w", 2)).worker().state() == v1::WORKER_STATE_ACTIVE);
  hive.rules.flush(hive.tables);
  CHECK(hive.counter("w\x01") == 1);
  CHECK(hive.counter("w\x02") == 0);
}

TEST_CASE("the end of an older session does not end the worker") {
  machine_fixture hive;
  const auto worker = hive.registered();
  hive.register_worker(hive.worker_spec("w"));
  v1::Command command;
  command.mutable_end_worker()->set_worker_id(worker.id());
  command.mutable_end_worker()->set_session(worker.session());
  CHECK(hive.apply(command).status().field() == "session");
}

TEST_CASE("a worker that has ended is forgotten after the retention, and its name is free") {
  core_limits limits;
  limits.retention_ms = 1'000;
  limits.workers_max = 1;
  machine_fixture hive{limits};
  const bool is_lost = GENERATE(true, false);
  const auto worker = hive.registered();
  const auto task = hive.created();
  hive.leased(worker);
  hive.complete(worker, task);
  hive.now += 500;
  CHECK(hive.register_worker(hive.worker_spec("other")).status().code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
  hive.end_worker(worker, is_lost);
  const auto ended_at = hive.now;
  hive.now = ended_at + 999;
  hive.tick();
  CHECK(hive.tables.size(table::worker) == 1);
  hive.now = ended_at + 1'000;
  hive.tick();
  CHECK(hive.event_names() == names{"worker.purged"});
  CHECK(hive.tables.size(table::worker) == 0);
  CHECK(hive.tables.size(table::worker_name) == 0);
  CHECK(hive.drain(worker).status().code() == v1::ERROR_CODE_NOT_FOUND);
  hive.rules.flush(hive.tables);
  CHECK(check(hive.tables).violations_size() == 0);
  const auto other = hive.register_worker(hive.worker_spec("other"));
  REQUIRE(is_ok(other.status()));
  CHECK(other.id() != worker.id());
}

TEST_CASE("a worker that came back is not forgotten by the timer of its earlier end") {
  core_limits limits;
  limits.retention_ms = 1'000;
  machine_fixture hive{limits};
  const auto worker = hive.registered();
  hive.end_worker(worker, true);
  hive.now += 600;
  const auto again = hive.registered();
  hive.now += 400;
  CHECK(hive.tick().count() == 1);
  CHECK(hive.tables.size(table::worker) == 1);
  hive.end_worker(again, true);
  hive.now += 600;
  hive.registered();
  hive.end_worker(again, false);
  hive.now += 400;  // the second end's timer; the third end is 400 ms old
  CHECK(hive.tick().count() == 1);
  CHECK(hive.tables.size(table::worker) == 1);
  hive.now += 600;
  hive.tick();
  CHECK(hive.tables.size(table::worker) == 0);
}

TEST_CASE("a lost worker comes back under its id") {
  machine_fixture hive;
  const auto worker = hive.registered();
  hive.end_worker(worker, true);
  const auto again = hive.register_worker(hive.worker_spec("w"));
  CHECK(again.id() == worker.id());
  CHECK(again.worker().session() == 2);
  CHECK(again.worker().state() == v1::WORKER_STATE_ACTIVE);
  CHECK(again.worker().ended_unix_ms() == 0);
}

TEST_CASE("a malformed worker is refused") {
  machine_fixture hive;
  auto spec = hive.worker_spec("w");
  SECTION("name") { spec.clear_name(); }
  SECTION("slots") { spec.set_slots(core_limits{}.slots_max + 1); }
  SECTION("capability") { spec.add_capabilities(""); }
  SECTION("role") { spec.set_role(std::string(65, 'r')); }
  CHECK(hive.register_worker(spec).status().code() == v1::ERROR_CODE_INVALID_ARGUMENT);
  CHECK(hive.tables == machine_fixture{}.tables);
}
