// Changes that are made only if nothing else has changed.
#include "core/records/revision.hpp"

#include "core/queries/queries.hpp"
#include "tests/core/plans/plan_scenario.hpp"

using namespace hive;
using namespace hive::core;

namespace {

/// The same command once with a revision that is not the present one, which must change nothing, and once with it.
void check_condition(machine_fixture& fixture, v1::Command command, const std::string& present) {
  command.set_expected_revision("1");
  const auto events = fixture.tables.size(table::event);
  const auto refused = fixture.apply(command);
  CHECK(refused.status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
  CHECK(refused.status().field() == "expected_revision");
  CHECK(fixture.tables.size(table::event) == events);
  command.set_expected_revision(present);
  const auto done = fixture.apply(command);
  INFO(done.status().message());
  CHECK(is_ok(done.status()));
}

}  // namespace

TEST_CASE("a task has another revision after every change") {
  machine_fixture fixture;
  const auto id = fixture.created();
  const auto worker = fixture.registered();
  std::vector<std::string> seen;
  const auto look = [&] {
    seen.push_back(get_task(fixture.tables, task_id{id}, false, false)->revision());
    CHECK(list_tasks(fixture.tables, {}, fixture.now)->tasks(0).revision() == seen.back());
    CHECK_FALSE(seen.back().empty());
  };
  look();
  fixture.leased(worker);
  look();
  fixture.start(worker, id);
  look();
  auto said = machine_fixture::report(id, 1);
  said.mutable_progress()->set_ppm(5);
  fixture.say(worker, said);
  look();
  said.mutable_log()->set_data("a line\n");
  fixture.say(worker, said);
  look();
  fixture.complete(worker, id);
  look();
  std::sort(seen.begin(), seen.end());
  CHECK(std::adjacent_find(seen.begin(), seen.end()) == seen.end());
}

TEST_CASE("a change of a task is made only if the task has the revision that was named") {
  machine_fixture fixture;
  const auto id = fixture.created();
  const auto present = [&] { return get_task(fixture.tables, task_id{id}, false, false)->revision(); };
  v1::Command update;
  update.mutable_update_task_status()->set_task_id(id);
  update.mutable_update_task_status()->set_state(v1::TASK_STATE_RUNNING);
  check_condition(fixture, update, present());
  v1::Command cancel;
  cancel.mutable_cancel_task()->set_task_id(id);
  check_condition(fixture, cancel, present());
  v1::Command retry;
  retry.mutable_retry_task()->set_task_id(id);
  check_condition(fixture, retry, present());
  fixture.cancel(id);
  v1::Command purge;
  purge.mutable_purge_task()->set_task_id(id);
  check_condition(fixture, purge, present());
  purge.set_expected_revision("1");
  CHECK(fixture.apply(purge).status().code() == v1::ERROR_CODE_NOT_FOUND);
}

TEST_CASE("so is a change of a plan, and of a worker") {
  machine_fixture fixture;
  const auto plan = create_plan(fixture, {{"a", {}}});
  v1::GetPlanStatusRequest query;
  query.set_plan_id(plan.id);
  v1::Command pause;
  pause.mutable_control_plan()->set_plan_id(plan.id);
  pause.mutable_control_plan()->set_action(v1::ControlPlan::ACTION_PAUSE);
  check_condition(fixture, pause, get_plan_status(fixture.tables, query)->plan().revision());

  const auto worker = fixture.registered();
  const auto present = [&] { return get_worker(fixture.tables, worker_id{worker.id()})->revision(); };
  v1::Command drain;
  drain.mutable_drain_worker()->set_worker_id(worker.id());
  check_condition(fixture, drain, present());
  v1::Command end;
  end.mutable_end_worker()->set_worker_id(worker.id());
  check_condition(fixture, end, present());
}
