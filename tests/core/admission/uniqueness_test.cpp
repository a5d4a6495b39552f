// One task of a key at a time.
#include <catch2/catch.hpp>

#include "tests/core/admission/limit_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

v1::TaskSpec unique(v1::Unique::While lasting, v1::Unique::OnConflict on_conflict = v1::Unique::REJECT,
                    std::int64_t for_ms = 0) {
  v1::TaskSpec spec = machine_fixture::spec();
  spec.mutable_unique()->set_key("report");
  spec.mutable_unique()->set_lasting(lasting);
  spec.mutable_unique()->set_on_conflict(on_conflict);
  spec.mutable_unique()->set_for_ms(for_ms);
  return spec;
}

bool is_taken(const v1::Outcome& outcome) { return outcome.status().code() == v1::ERROR_CODE_ALREADY_EXISTS; }

}  // namespace

TEST_CASE("a key is free again when its task was taken, has ended, or is purged, as it says") {
  for (const auto lasting : {v1::Unique::WAITING, v1::Unique::ACTIVE, v1::Unique::ALWAYS}) {
    CAPTURE(lasting);
    limit_fixture hive;
    const auto id = hive.created(unique(lasting));
    const auto refused = hive.create(unique(lasting));
    CHECK(is_taken(refused));
    CHECK(refused.status().message() == "task " + to_string(task_id{id}) + " has the key \"report\" and is queued");
    CHECK(refused.status().field() == "spec.unique.key");
    REQUIRE(hive.lease_count() == 1);
    CHECK(is_taken(hive.create(unique(lasting))) == (lasting != v1::Unique::WAITING));
    REQUIRE(is_ok(hive.complete(hive.worker, id).status()));
    CHECK(is_taken(hive.create(unique(lasting))) == (lasting != v1::Unique::ACTIVE));
    hive.check_tables();
    if (lasting != v1::Unique::ALWAYS) continue;
    REQUIRE(is_ok(hive.purge(id).status()));
    CHECK(is_ok(hive.create(unique(lasting)).status()));
  }
}

TEST_CASE("another one of the key gets the one that is there, or takes its place while that waits") {
  limit_fixture hive;
  const auto id = hive.created(unique(v1::Unique::ACTIVE));
  const auto same = hive.create(unique(v1::Unique::ACTIVE, v1::Unique::RETURN));
  CHECK(same.id() == id);
  CHECK(same.is_replay());
  const auto newer = hive.created(unique(v1::Unique::ACTIVE, v1::Unique::REPLACE));
  CHECK(hive.status(id).state() == v1::TASK_STATE_CANCELED);
  CHECK(hive.status(id).reason_text() == "a newer task took its unique key");
  REQUIRE(hive.leased(hive.worker, 5) == std::vector<std::uint64_t>{newer});
  CHECK(is_taken(hive.create(unique(v1::Unique::ACTIVE, v1::Unique::REPLACE))));
  hive.check_tables();
}

TEST_CASE("a key is held for a time at most, and its first task does not take it from the next one") {
  limit_fixture hive;
  const auto first = hive.created(unique(v1::Unique::ACTIVE, v1::Unique::REJECT, 1000));
  hive.now += 999;
  CHECK(is_taken(hive.create(unique(v1::Unique::ACTIVE))));
  hive.now += 1;
  hive.created(unique(v1::Unique::ACTIVE));
  REQUIRE(is_ok(hive.cancel(first).status()));
  CHECK(is_taken(hive.create(unique(v1::Unique::ACTIVE))));
  hive.check_tables();
}

TEST_CASE("retries keep the key, and a retry by hand takes it again or says who has it") {
  limit_fixture hive;
  const auto id = hive.created(unique(v1::Unique::ACTIVE));
  REQUIRE(hive.lease_count() == 1);
  REQUIRE(is_ok(hive.fail(hive.worker, id, 1, true).status()));
  CHECK(is_taken(hive.create(unique(v1::Unique::ACTIVE))));
  REQUIRE(is_ok(hive.cancel(id).status()));
  const auto other = hive.created(unique(v1::Unique::ACTIVE));
  const auto refused = hive.retry(id);
  CHECK(is_taken(refused));
  CHECK(refused.status().message().find(to_string(task_id{other})) != std::string::npos);
  REQUIRE(is_ok(hive.cancel(other).status()));
  REQUIRE(is_ok(hive.retry(id).status()));
  CHECK(is_taken(hive.create(unique(v1::Unique::ACTIVE))));
  hive.check_tables();
}

TEST_CASE("there is one plan of a unique key at a time, also if it comes in parts") {
  limit_fixture hive;
  const auto submitted = [&hive](const std::string& key, v1::Unique::OnConflict on_conflict = v1::Unique::RETURN) {
    v1::Command command;
    v1::BeginPlan& begin = *command.mutable_create_plan()->mutable_begin();
    begin.set_step_count(1);
    begin.mutable_parent_spec()->mutable_unique()->set_key(key);
    begin.mutable_parent_spec()->mutable_unique()->set_on_conflict(on_conflict);
    v1::PlannedStep& step = *command.mutable_create_plan()->add_steps();
    step.mutable_step()->set_name("only");
    *step.mutable_task() = limit_fixture::spec();
    return hive.apply(std::move(command));
  };
  const auto first = submitted("deploy");
  REQUIRE(is_ok(first.status()));
  const auto second = submitted("deploy");
  CHECK(second.id() == first.id());
  CHECK(second.is_replay());
  const auto rejected = submitted("deploy", v1::Unique::REJECT);
  CHECK(is_taken(rejected));
  CHECK(rejected.status().field() == "parent_spec.unique.key");
  CHECK(submitted("deploy", v1::Unique::REPLACE).status().code() == v1::ERROR_CODE_INVALID_ARGUMENT);
  hive.tick();
  hive.check_tables();

  v1::Command begin;
  begin.mutable_begin_plan()->set_step_count(1);
  begin.mutable_begin_plan()->mutable_parent_spec()->mutable_unique()->set_key("deploy");
  const auto staged = hive.apply(begin);
  REQUIRE(is_ok(staged.status()));
  v1::Command part;
  part.mutable_append_steps()->set_plan_id(staged.id());
  part.mutable_append_steps()->add_steps()->mutable_step()->set_name("only");
  *part.mutable_append_steps()->mutable_steps(0)->mutable_task() = limit_fixture::spec();
  REQUIRE(is_ok(hive.apply(part).status()));
  v1::Command commit;
  commit.mutable_commit_plan()->set_plan_id(staged.id());
  CHECK(hive.apply(commit).id() == first.id());
  hive.tick();
  hive.check_tables();

  const auto steps = hive.leased(hive.worker, 10);
  REQUIRE(steps.size() == 1);
  REQUIRE(is_ok(hive.fail(hive.worker, steps[0], 1, false).status()));
  hive.tick();
  const auto next = submitted("deploy");
  CHECK(next.id() != first.id());
  v1::Command retry;
  retry.mutable_control_plan()->set_plan_id(first.id());
  retry.mutable_control_plan()->set_action(v1::ControlPlan::ACTION_RETRY);
  CHECK(is_taken(hive.apply(retry)));
  hive.check_tables();
}

TEST_CASE("a newer task of the key cancels the one that runs, and starts when that has ended") {
  limit_fixture hive;
  const auto first = hive.created(unique(v1::Unique::ACTIVE));
  REQUIRE(hive.lease_count() == 1);
  const auto second = hive.created(unique(v1::Unique::ACTIVE, v1::Unique::RESTART));
  CHECK(hive.status(first).cancel_requested());
  CHECK(hive.status(second).reason() == v1::REASON_RESTARTING);
  hive.check_tables();
  const auto third = hive.created(unique(v1::Unique::ACTIVE, v1::Unique::RESTART));
  CHECK(hive.status(second).state() == v1::TASK_STATE_CANCELED);
  CHECK(hive.lease_count() == 0);
  hive.check_tables();
  REQUIRE(is_ok(hive.complete(hive.worker, first).status()));  // it was done before it heard of that
  CHECK(hive.status(first).state() == v1::TASK_STATE_COMPLETED);
  CHECK(hive.leased(hive.worker, 5) == std::vector<std::uint64_t>{third});
  hive.check_tables();
}

TEST_CASE("a newer task takes the place of one that waits at once, and a key that is held for ever is not restarted") {
  limit_fixture hive;
  const auto first = hive.created(unique(v1::Unique::ACTIVE));
  const auto second = hive.created(unique(v1::Unique::ALWAYS, v1::Unique::RESTART));
  CHECK(hive.status(first).state() == v1::TASK_STATE_CANCELED);
  REQUIRE(hive.leased(hive.worker, 5) == std::vector<std::uint64_t>{second});
  REQUIRE(is_ok(hive.complete(hive.worker, second).status()));
  CHECK(is_taken(hive.create(unique(v1::Unique::ACTIVE, v1::Unique::RESTART))));
  hive.check_tables();
}

TEST_CASE("when the newer one that waits is canceled, the key is again with the one that runs") {
  limit_fixture hive;
  const auto first = hive.created(unique(v1::Unique::ACTIVE, v1::Unique::RESTART));
  REQUIRE(hive.lease_count() == 1);
  const auto second = hive.created(unique(v1::Unique::ACTIVE, v1::Unique::RESTART));
  REQUIRE(is_ok(hive.cancel(second).status()));
  const auto refused = hive.create(unique(v1::Unique::ACTIVE));
  CHECK(is_taken(refused));
  CHECK_THAT(refused.status().message(), Catch::Contains(to_string(task_id{first})));
  CHECK(hive.lease_count() == 0);
  hive.check_tables();
  REQUIRE(is_ok(hive.complete(hive.worker, first).status()));
  hive.created(unique(v1::Unique::ACTIVE));
  hive.check_tables();
}

TEST_CASE("retrying a replaced task does not strand the task that took its place") {
  const bool ends_first = GENERATE(false, true);
  CAPTURE(ends_first);
  limit_fixture hive;
  const v1::TaskSpec restart = unique(v1::Unique::ACTIVE, v1::Unique::RESTART, 1000);
  const auto stopping = hive.created(restart);
  REQUIRE(hive.lease_count() == 1);
  const auto replaced = hive.created(restart);
  const auto waiting = hive.created(restart);
  hive.now += 1000;  // the key expires
  REQUIRE(is_ok(hive.retry(replaced).status()));
  if (ends_first) REQUIRE(is_ok(hive.cancel(replaced).status()));
  const auto newest = hive.created(restart);
  REQUIRE(is_ok(hive.confirm_cancel(hive.worker, stopping).status()));
  CHECK(hive.status(newest).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(waiting).state() == v1::TASK_STATE_QUEUED);
  hive.check_tables();
}

TEST_CASE("a restart waits for a retried task, and not for the task that it once waited for") {
  limit_fixture hive;
  const v1::TaskSpec restart = unique(v1::Unique::ACTIVE, v1::Unique::RESTART, 1000);
  const auto stopping = hive.created(restart);
  REQUIRE(hive.lease_count() == 1);
  const auto retried = hive.created(restart);
  REQUIRE(is_ok(hive.cancel(retried).status()));
  hive.now += 1000;  // the key expires
  REQUIRE(is_ok(hive.retry(retried).status()));
  REQUIRE(hive.lease_count() == 1);
  const auto newest = hive.created(restart);
  REQUIRE(is_ok(hive.confirm_cancel(hive.worker, stopping).status()));
  CHECK(hive.status(newest).state() == v1::TASK_STATE_BLOCKED);
  REQUIRE(is_ok(hive.confirm_cancel(hive.worker, retried).status()));
  CHECK(hive.status(newest).state() == v1::TASK_STATE_QUEUED);
  hive.check_tables();
}

TEST_CASE("a task that waits for the end of another one cannot get a plan") {
  limit_fixture hive;
  hive.created(unique(v1::Unique::ACTIVE, v1::Unique::RESTART));
  REQUIRE(hive.lease_count() == 1);
  const auto waits = hive.created(unique(v1::Unique::ACTIVE, v1::Unique::RESTART));
  v1::Command command;
  v1::CreatePlan& create = *command.mutable_create_plan();
  create.mutable_begin()->set_step_count(1);
  create.mutable_begin()->set_parent_task_id(waits);
  create.add_steps()->mutable_step()->set_name("only");
  *create.mutable_steps(0)->mutable_task() = limit_fixture::spec();
  CHECK(to_error(hive.apply(command).status()).code == errc::failed_precondition);
  hive.check_tables();
}
