// An attempt that is being stopped keeps what it holds until its worker confirms or the grace period ends.
#include <catch2/catch.hpp>

#include "core/explain/hung_attempts.hpp"
#include "tests/core/admission/limit_fixture.hpp"
#include "tests/core/plans/plan_fixture.hpp"
#include "tests/core/schedules/schedule_fixture.hpp"
#include "tests/core/sharing/counted_usage.hpp"

using namespace hive;
using namespace hive::core;

namespace {

using id_list = std::vector<std::uint64_t>;
constexpr std::int64_t default_grace_ms = 10'000;

v1::TaskSpec with_timeout(v1::TaskSpec spec, v1::Reason timeout, std::uint32_t attempts = 1) {
  spec.mutable_retry()->set_max_attempts(attempts);
  if (timeout == v1::REASON_RUN_TIMEOUT) spec.mutable_timeouts()->set_run_ms(1'000);
  if (timeout == v1::REASON_TOTAL_TIMEOUT) spec.mutable_timeouts()->set_total_ms(1'000);
  return spec;
}

v1::TaskSpec with_key(v1::Unique::OnConflict on_conflict, v1::Unique::While lasting = v1::Unique::ACTIVE) {
  v1::TaskSpec spec = machine_fixture::spec();
  spec.mutable_unique()->set_key("k");
  spec.mutable_unique()->set_lasting(lasting);
  spec.mutable_unique()->set_on_conflict(on_conflict);
  return spec;
}

void pass(machine_fixture& hive, std::int64_t ms) {
  hive.now += ms;
  REQUIRE(is_ok(hive.tick().status()));
}

std::uint64_t running(limit_fixture& hive, const v1::TaskSpec& spec) {
  const auto id = hive.created(spec);
  REQUIRE(hive.leased(hive.worker) == id_list{id});
  REQUIRE(is_ok(hive.start(hive.worker, id).status()));
  return id;
}

}  // namespace

TEST_CASE("a timed-out task keeps its limit unit until its attempt is over, however that ends") {
  const auto timeout = GENERATE(v1::REASON_RUN_TIMEOUT, v1::REASON_TOTAL_TIMEOUT);
  const std::string how = GENERATE("canceled", "failed", "completed", "grace", "lost");
  CAPTURE(timeout, how);
  limit_fixture hive;
  hive.set("db", 1);
  const auto slow = running(hive, with_timeout(limit_fixture::asking({"db"}), timeout));
  const auto next = hive.created(limit_fixture::asking({"db"}));
  const auto other = hive.registered("other");

  pass(hive, 1'000);
  CHECK(hive.event_names() == std::vector<std::string>{"task.timed_out"});
  REQUIRE(hive.out.revocations.size() == 1);
  CHECK(hive.out.revocations[0].reason == timeout);
  pass(hive, default_grace_ms - 1);
  CHECK(hive.status(slow).state() == v1::TASK_STATE_RUNNING);
  CHECK(hive.status(slow).reason() == v1::REASON_TIMED_OUT);
  CHECK(hive.leased(other).empty());
  hive.check_tables();

  if (how == "canceled") hive.confirm_cancel(hive.worker, slow);
  if (how == "failed") hive.fail(hive.worker, slow, 1, false);
  if (how == "completed") hive.complete(hive.worker, slow);
  if (how == "grace") pass(hive, 1);
  if (how == "lost") hive.end_worker(hive.worker, true);
  CHECK(hive.status(slow).state() == v1::TASK_STATE_FAILED);
  CHECK(hive.status(slow).reason() == timeout);
  CHECK(hive.status(slow).reason_text().ends_with("within the grace period") == (how == "grace"));
  CHECK_FALSE(hive.status(slow).has_result());
  CHECK(hive.leased(other) == id_list{next});
  hive.check_tables();
}

TEST_CASE("the retry after a run timeout waits until the attempt has stopped") {
  limit_fixture hive;
  const auto id = running(hive, with_timeout(hive.spec(), v1::REASON_RUN_TIMEOUT, 2));
  pass(hive, 1'000);
  pass(hive, 5'000);
  CHECK(hive.leased(hive.worker).empty());
  hive.confirm_cancel(hive.worker, id);
  CHECK(hive.status(id).failure_reason() == v1::REASON_RUN_TIMEOUT);
  CHECK(hive.status(id).failures() == 1);
  pass(hive, 1'000);
  CHECK(hive.leased(hive.worker) == id_list{id});
  CHECK(hive.status(id).timeout_reason() == v1::REASON_UNSPECIFIED);
  hive.check_tables();
}

TEST_CASE("a total timeout or a cancel during the grace of a run timeout rules out the retry") {
  limit_fixture hive;
  auto spec = with_timeout(hive.spec(), v1::REASON_RUN_TIMEOUT, 5);
  spec.mutable_timeouts()->set_total_ms(3'000);
  const auto id = running(hive, spec);
  pass(hive, 1'000);
  const std::int64_t due = hive.status(id).due_unix_ms();
  const bool is_canceled = GENERATE(false, true);
  if (is_canceled) hive.cancel(id, 60'000);
  pass(hive, 2'000);
  CHECK(hive.status(id).state() == v1::TASK_STATE_RUNNING);
  CHECK(hive.status(id).due_unix_ms() == due);
  hive.check_tables();
  hive.confirm_cancel(hive.worker, id);
  CHECK(hive.status(id).reason() == (is_canceled ? v1::REASON_CANCELED_BY_CLIENT : v1::REASON_TOTAL_TIMEOUT));
}

TEST_CASE("a timeout does not free the unit of a task that is being canceled, but shortens a long grace") {
  limit_fixture hive;
  hive.set("db", 1);
  const auto id = running(hive, with_timeout(limit_fixture::asking({"db"}), v1::REASON_RUN_TIMEOUT));
  hive.created(limit_fixture::asking({"db"}));
  hive.cancel(id, 3'600'000);
  pass(hive, 1'000);
  CHECK(hive.lease_count() == 0);
  pass(hive, default_grace_ms);
  CHECK(hive.status(id).state() == v1::TASK_STATE_CANCELED);
  CHECK(hive.lease_count() == 1);
  hive.check_tables();
}

TEST_CASE("a schedule does not overlap a run that has timed out and is still stopping") {
  schedule_fixture hive;
  auto spec = schedule_fixture::task_schedule("s");
  *spec.mutable_task() = with_timeout(spec.task(), v1::REASON_RUN_TIMEOUT);
  const std::int64_t first = hive.now;
  const auto schedule = hive.made(spec, first);
  const auto worker = hive.registered();
  hive.fire(schedule, first, first + 2'000);
  const auto run = hive.leased(worker).at(0);
  pass(hive, 2'000);
  hive.fire(schedule, first + 2'000, first + 4'000);
  CHECK(hive.told() == std::vector<std::string>{"schedule.skipped"});
  hive.confirm_cancel(worker, run);
  pass(hive, 2'000);
  hive.fire(schedule, first + 4'000, first + 6'000);
  CHECK(hive.told() == std::vector<std::string>{"schedule.fired"});
  hive.check_tables();
}

TEST_CASE("a worker that registers again is told which of its tasks are to stop") {
  limit_fixture hive;
  const auto untouched = running(hive, hive.spec());
  const auto canceled = running(hive, hive.spec());
  const auto timed_out = running(hive, with_timeout(hive.spec(), v1::REASON_RUN_TIMEOUT));
  const auto restarted = running(hive, with_key(v1::Unique::RESTART));
  auto array_spec = hive.spec();
  array_spec.mutable_fan_out()->set_range_first(1);
  array_spec.mutable_fan_out()->set_range_last(1);
  const auto array = hive.created(array_spec);
  const auto item = hive.leased(hive.worker).at(0);
  hive.cancel(canceled);
  hive.cancel(array);
  hive.created(with_key(v1::Unique::RESTART));
  pass(hive, 1'000);

  const auto outcome = hive.register_worker(hive.worker.spec(),
                                            {{untouched, 1}, {canceled, 1}, {timed_out, 1}, {restarted, 1}, {item, 1}});
  CHECK(outcome.kept_size() == 5);
  id_list told;
  for (const auto& one : hive.out.revocations) told.push_back(one.task.value);
  CHECK(told == id_list{canceled, timed_out, restarted, item});
}

TEST_CASE("a worker that registers again is told of the steps of a plan that was canceled or passed its deadline") {
  plan_fixture on;
  auto document = plan_fixture::document({{"a"}});
  document.set_deadline_ms(1'000);
  on.create(document);
  on.lease();
  if (GENERATE(false, true)) {
    on.cancel();
  } else {
    on.now += 1'000;
    v1::Command tick;
    tick.mutable_tick()->set_limit(100);
    on.applied(tick);
  }
  v1::Command command;
  *command.mutable_register_worker()->mutable_spec() = on.worker.spec();
  auto& claim = *command.mutable_register_worker()->add_running();
  claim.set_task_id(on.ids.at("a"));
  claim.set_attempt(1);
  on.applied(command);
  REQUIRE(on.out.revocations.size() == 1);
  CHECK(on.out.revocations[0].task.value == on.ids.at("a"));
}

TEST_CASE("a unique task starts behind one that is being canceled or has run out of time") {
  const auto on_conflict = GENERATE(v1::Unique::RETURN, v1::Unique::REPLACE);
  const std::string how = GENERATE("cancel", "total timeout", "canceled array");
  CAPTURE(on_conflict, how);
  limit_fixture hive;
  auto spec = with_key(on_conflict);
  if (how == "total timeout") spec = with_timeout(spec, v1::REASON_TOTAL_TIMEOUT);
  if (how == "canceled array") spec.mutable_fan_out()->set_items("[1]");
  const auto old = hive.created(spec);
  const auto held = hive.leased(hive.worker).at(0);
  if (how != "total timeout") hive.cancel(old);
  pass(hive, 1'000);

  const auto made = hive.create(with_key(on_conflict));
  REQUIRE(is_ok(made.status()));
  CHECK_FALSE(made.is_replay());
  CHECK(made.state() == v1::TASK_STATE_BLOCKED);
  CHECK(hive.create(with_key(v1::Unique::RETURN)).id() == made.id());
  CHECK(hive.lease_count() == 0);
  hive.check_tables();
  hive.confirm_cancel(hive.worker, held);
  CHECK(hive.leased(hive.worker) == id_list{made.id()});
  hive.check_tables();
}

TEST_CASE("a unique plan starts behind one that is being canceled") {
  plan_fixture on;
  auto command = plan_fixture::create_command(plan_fixture::document({{"a"}}));
  *command.mutable_create_plan()->mutable_begin()->mutable_parent_spec() = with_key(v1::Unique::RETURN);
  const auto old = on.adopt(on.applied(command));
  on.lease();
  CHECK(on.applied(command).id() == old);
  on.cancel();
  const auto next = on.applied(command).id();
  CHECK(next != old);
  CHECK(on.lease().empty());
  on.confirm_cancel("a");
  CHECK(on.task(next).state() == v1::TASK_STATE_RUNNING);
  CHECK(on.lease() == std::vector<std::string>{"a"});
}

TEST_CASE("a task that is being stopped still holds its key if it will be retried, rejects others or keeps it always") {
  limit_fixture hive;
  SECTION("a run timeout") {
    const auto old = running(hive, with_timeout(with_key(v1::Unique::RETURN), v1::REASON_RUN_TIMEOUT, 2));
    pass(hive, 1'000);
    CHECK(hive.create(with_key(v1::Unique::RETURN)).id() == old);
  }
  SECTION("reject") {
    hive.cancel(running(hive, with_key(v1::Unique::RETURN)));
    CHECK(hive.create(with_key(v1::Unique::REJECT)).status().code() == v1::ERROR_CODE_ALREADY_EXISTS);
  }
  SECTION("always") {
    const auto old = running(hive, with_key(v1::Unique::RETURN, v1::Unique::ALWAYS));
    hive.cancel(old);
    CHECK(hive.create(with_key(v1::Unique::RETURN)).id() == old);
  }
}

TEST_CASE("explain names a hung attempt to its task, and to tasks that wait for that worker") {
  limit_fixture hive;
  const auto hung = running(hive, with_timeout(hive.spec(), v1::REASON_RUN_TIMEOUT));
  pass(hive, 1'000);
  CHECK(explain_task(hive.tables, {hung}, hive.now, [](worker_id) { return worker_liveness{}; })
            ->summary()
            .starts_with("Timed out. The attempt fails when worker 'w' has stopped it"));
  pass(hive, default_grace_ms);
  auto elsewhere = hive.spec();
  elsewhere.add_required_capabilities("gpu");
  v1::Worker worker;
  worker.set_id(get_worker_by_name(hive.tables, "w")->id());
  worker.add_hung()->set_task_id(hung);
  worker.add_hung_handlers()->set_task_id(hung);
  worker.mutable_hung_handlers(0)->set_attempt(1);
  const auto details_of = [&](std::uint64_t id) {
    v1::ExplainTaskResponse answer;
    explain_hangs(hive.tables, {id}, {worker}, answer);
    return answer.details().empty() ? std::string{} : answer.details(0);
  };
  CHECK(details_of(hung) == "Worker 'w' was asked to stop attempt 1, but still runs it: the handler may be hung.");
  CHECK(details_of(hive.created()).starts_with("Worker 'w' has hung handlers in 1 of its 1000 slots"));
  CHECK(details_of(hive.created(elsewhere)).empty());
}

TEST_CASE("an attempt that a client ends keeps its limit unit until its worker has stopped it") {
  const std::string update = GENERATE("complete", "force a cancel", "force a requeue", "fail and purge");
  const std::string end = GENERATE("report", "heartbeat", "grace", "lost", "restart");
  CAPTURE(update, end);
  limit_fixture hive;
  hive.set("db", 1);
  const auto slow = running(hive, limit_fixture::asking({"db"}));
  const auto next = hive.created(limit_fixture::asking({"db"}, 1));
  const auto other = hive.registered("other");
  v1::Command command;
  v1::UpdateTaskStatus& change = *command.mutable_update_task_status();
  change.set_task_id(slow);
  change.set_force(update.starts_with("force"));
  change.set_attempt(change.force() ? 0 : 1);
  change.set_state(update == "complete"          ? v1::TASK_STATE_COMPLETED
                   : update == "force a cancel"  ? v1::TASK_STATE_CANCELED
                   : update == "force a requeue" ? v1::TASK_STATE_QUEUED
                                                 : v1::TASK_STATE_FAILED);
  REQUIRE(is_ok(hive.apply(command).status()));
  CHECK(hive.status(slow).state() == change.state());
  CHECK(hive.out.revocations.size() == 1);
  if (update == "fail and purge") REQUIRE(is_ok(hive.purge(slow).status()));
  hive.check_tables();
  if (end == "grace") REQUIRE(hive.rules.load(hive.tables));
  pass(hive, default_grace_ms - 1);
  CHECK_FALSE(is_ok(hive.confirm_cancel(other, slow).status()));
  CHECK(hive.leased(other).empty());
  CHECK(all_limits(hive).at(0).used() == 1);

  if (end == "report") CHECK(is_ok(hive.confirm_cancel(hive.worker, slow).status()));
  if (end == "grace") pass(hive, 1);
  if (end == "lost") hive.end_worker(hive.worker, true);
  if (end == "restart") hive.register_worker(hive.worker.spec());
  if (end == "heartbeat") {
    v1::ReclaimLeases& reclaim = *command.mutable_reclaim_leases();
    reclaim.set_worker_id(hive.worker.id());
    reclaim.set_session(hive.worker.session());
    reclaim.add_tasks()->set_task_id(slow);
    reclaim.mutable_tasks(0)->set_attempt(1);
    REQUIRE(is_ok(hive.apply(command).status()));
  }
  CHECK(hive.leased(other) == id_list{next});
  hive.check_tables();
}
