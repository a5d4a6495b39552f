// Pinned runs, drains of versions, and moves between them.
#include <catch2/catch.hpp>

#include "core/queries/demand.hpp"
#include "core/records/record_reader.hpp"
#include "tests/core/runs/run_fixture.hpp"

namespace hive::core {

using Catch::Contains;

TEST_CASE_METHOD(run_fixture, "a run stays with the version that began it, until it restarts") {
  join(newer("two", "v2"));
  join(newer("none"));
  join(newer("one", "v1"));
  const std::uint64_t id = submit();
  take();
  CHECK(versions() == "v1: 1 workers, 0 runs, 1 held; v2: 1 workers, 0 runs, 0 held");
  do_step(id, "first");
  CHECK(versions() == "v1: 1 workers, 1 runs, 0 held; v2: 1 workers, 0 runs, 0 held");
  end_worker(/*is_lost=*/true);
  if (GENERATE(true, false)) REQUIRE(rules.load(tables));
  for (const char* const name : {"two", "none"}) {
    act_as(name);
    CHECK(take().empty());
  }
  CHECK_THAT(explanation(id), Contains("pinned to version 'v1', which no registered worker has"));
  join(newer("again", "v1"));
  CHECK(take_one().task_id() == id);
  restart(id);
  act_as("two");
  CHECK(take_one().task_id() == id);
  suspend(id, {signal_named("go")});
  CHECK(versions() == "v1: 1 workers, 0 runs, 0 held; v2: 1 workers, 1 runs, 0 held");
}

TEST_CASE_METHOD(run_fixture, "a finished run does not count, and a retry brings it back to its version") {
  join(newer("one", "v1"));
  const std::uint64_t id = submit();
  take();
  do_step(id, "first");
  give_up(id);
  end_worker(/*is_lost=*/false);
  CHECK(versions().empty());
  REQUIRE(is_ok(retry_task(id).status()));
  CHECK(versions() == "v1: 0 workers, 1 runs, 0 held");
  REQUIRE(is_ok(cancel_task(id, 0, /*is_immediate=*/true).status()));
  CHECK(tables.size(table::worker_version) == 0);
  CHECK(views::read_signature(tables.inner, task(id).signature_id())->version().empty());
}

TEST_CASE_METHOD(run_fixture, "the workers of a draining version get only its runs") {
  join(newer("one", "v1"));
  const std::uint64_t pinned = suspended_run();
  CHECK_FALSE(drain("v1").is_replay());
  CHECK(drain("v1").is_replay());
  if (GENERATE(true, false)) join(newer("later", "v1"));
  const std::uint64_t fresh = submit();
  signal(pinned, "go");
  CHECK(take_one().task_id() == pinned);
  CHECK_THAT(explanation(fresh), Contains("its version 'v1' is draining"));
  CHECK_FALSE(rules.has_ready_for(worker_id{worker.id()}));
  drain("v1", /*undrain=*/true);
  CHECK(take_one().task_id() == fresh);
  CHECK(drain("").status().field() == "version");
}

TEST_CASE_METHOD(run_fixture, "a draining version still runs a step that needs one of its workers") {
  join(newer("one", "v1"));
  v1::PlanDocument made = document({{"a"}, {"b", {"a"}}, {"c", {"a"}}});
  made.mutable_steps(1)->mutable_placement()->set_same_worker_as("a");
  create(made);
  take();
  drain("v1");
  complete("a");
  CHECK(lease() == step_names{"b"});
}

TEST_CASE_METHOD(run_fixture, "a move changes a run's version from its next attempt on, in any state") {
  join(newer("two", "v2"));
  join(newer("one", "v1"));
  const std::uint64_t id = suspended_run();
  const std::string state = GENERATE("suspended", "queued", "running", "parked", "failed");
  CAPTURE(state);
  if (state != "suspended") signal(id, "go");
  if (state != "suspended" && state != "queued") take();
  if (state == "failed") give_up(id);
  if (state == "parked") {
    v1::TaskReport bug;
    bug.mutable_parked()->set_message("bug");
    sent(id, bug);
  }
  REQUIRE(is_ok(move_to(id, "v2").status()));
  if (state == "running") {
    CHECK(versions() == "v1: 1 workers, 0 runs, 1 held; v2: 1 workers, 1 runs, 0 held");
    do_step(id, "second");
    suspend(id, {});
  }
  if (state == "suspended") signal(id, "go");
  if (state == "failed") retry_task(id);
  pass(2000);
  CHECK(take().empty());
  act_as("two");
  CHECK(take_one().task_id() == id);
}

TEST_CASE_METHOD(run_fixture, "a move can remove a pin, but cannot pin what is no unfinished run") {
  join(newer("one", "v1"));
  const std::uint64_t id = suspended_run();
  REQUIRE(is_ok(move_to(id, "").status()));
  signal(id, "go");
  join(newer("two", "v2"));
  take_one();
  do_step(id, "second");
  CHECK(task(id).run().version().empty());
  CHECK(code_of(move_to(id, "a/b")) == errc::invalid_argument);
  finish(id);
  CHECK(code_of(move_to(id, "v2")) == errc::failed_precondition);
  CHECK(code_of(move_to(submit(), "v2")) == errc::failed_precondition);
}

TEST_CASE_METHOD(run_fixture, "a pinned run keeps its version when it moves to another queue or has limits") {
  join(newer("one", "v1"));
  v1::TaskSpec limited = of_type("function");
  limited.add_limits()->set_name("api");
  limited.mutable_limits(0)->set_units(1);
  const std::uint64_t id = submit(limited);
  take();
  suspend(id, {});
  v1::Command command;
  command.mutable_move_task()->set_task_id(id);
  command.mutable_move_task()->set_queue("night");
  applied(command);
  join(newer("two", "v2"));
  CHECK(take().empty());
  act_as("one");
  CHECK(take_one().task_id() == id);
}

TEST_CASE_METHOD(run_fixture, "a bulk move takes the runs of a version, among them running ones, steps and items") {
  join(newer("one", "v1"));
  v1::PlanDocument made = document({{"step"}, {"many"}});
  fan_out(*made.mutable_steps(1)->mutable_task(), 2, 0);
  create(made);
  submit();
  for (const v1::TaskAssignment& given : take()) do_step(given.task_id(), "first");
  suspend(ids.at("many[0]"), {signal_named("go")});
  submit();
  v1::ListTasksRequest filter;
  filter.set_version("v1");
  filter.set_with_counts(true);
  CHECK(list_tasks(tables.inner, filter, now)->tasks_size() == 4);

  v1::BulkChange change;
  change.set_action(v1::BulkChange::ACTION_MOVE);
  change.mutable_filter()->set_version("v1");
  change.set_to_version("v2");
  const v1::BulkChange done = run_bulk(change);
  CHECK(done.changed() == 4);
  CHECK(done.refused() == 0);
  CHECK(versions() == "v1: 1 workers, 0 runs, 3 held; v2: 0 workers, 4 runs, 0 held");
  CHECK(list_tasks(tables.inner, filter, now)->tasks_size() == 0);
}

TEST_CASE_METHOD(run_fixture, "a pinned item that its array starts again waits for a worker of its version") {
  join(newer("one", "v1"));
  v1::TaskSpec array = of_type("function");
  fan_out(array, 2, 2);
  const std::uint64_t head = submit(array);
  const auto items = take();
  do_step(items.at(0).task_id(), "first");
  for (const v1::TaskAssignment& item : items) give_up(item.task_id());
  REQUIRE(is_ok(retry_task(head).status()));
  tick_all();
  join(newer("two", "v2"));
  std::vector<v1::TaskAssignment> taken = take();
  if (taken.empty()) taken = take();
  REQUIRE(taken.size() == 1);
  CHECK(taken[0].task_id() == items.at(1).task_id());
  act_as("one");
  CHECK(take_one().task_id() == items.at(0).task_id());
}

TEST_CASE_METHOD(run_fixture, "while 100 versions have unfinished runs, no further one can register") {
  is_checking = false;
  std::uint64_t id = 0;
  for (int i = 0; i < 100; ++i) {
    join(newer("w", "v" + std::to_string(i)));
    id = suspended_run();
  }
  const v1::Outcome refused = try_join(newer("next", "v100"));
  CHECK(code_of(refused) == errc::resource_exhausted);
  CHECK(refused.status().field() == "spec.version");
  CHECK(code_of(move_to(id, "v100")) == errc::resource_exhausted);
  CHECK(is_ok(try_join(newer("next", "v7")).status()));
  REQUIRE(is_ok(move_to(id, "v7").status()));
  CHECK(is_ok(try_join(newer("next", "v100")).status()));
  expect_consistent();
}

TEST_CASE_METHOD(run_fixture, "at the limit of drains, that of a version without workers or runs is forgotten") {
  join(newer("one", "a"));
  is_checking = false;
  drain("a");
  for (int i = 0; i < 1000; ++i) REQUIRE(is_ok(drain("v" + std::to_string(i)).status()));
  CHECK(tables.size(table::worker_version) == 1000);
  CHECK(drain("a").is_replay());
  expect_consistent();
}

TEST_CASE_METHOD(run_fixture, "the demand for a version counts its own runs, and new tasks unless it is draining") {
  join(newer("one", "v1"));
  const std::uint64_t sleeping = submit();
  take();
  open_wait(sleeping, sleep_named("nap"), 1000);
  suspend(sleeping, {sleep_named("nap")});
  signal(suspended_run(), "go");
  submit();
  end_worker(/*is_lost=*/false);
  const auto demand_of = [this](const std::string& version) {
    v1::GetDemandRequest request;
    request.set_version(version);
    request.set_with_unmatched(true);
    return get_demand(tables.inner, request, now).value();
  };
  CHECK(demand_of("v1").startable() == 2);
  CHECK(demand_of("v1").due_soon() == 1);
  CHECK(demand_of("v2").tasks() == 1);
  CHECK(demand_of("").tasks() == 1);
  drain("v1");
  CHECK(demand_of("v1").tasks() == 2);
  join(newer("two", "v2"));
  CHECK(demand_of("v1").workers_registered() == 0);
  REQUIRE(demand_of("").unmatched_size() == 1);
  CHECK(demand_of("").unmatched(0).version() == "v1");
}

TEST_CASE_METHOD(run_fixture, "the checker finds a wrong count of pinned runs") {
  join(newer("one", "v1"));
  suspended_run();
  tables.erase(table::worker_version, "v1");
  const v1::CheckResponse found = check(tables.inner);
  REQUIRE(found.violations_size() == 1);
  CHECK(found.violations(0) == "version 'v1': has unfinished runs, but no row");
}

}  // namespace hive::core
