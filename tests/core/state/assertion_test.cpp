// Breaks each kind of contract on purpose.
#include "core/tables/assertion.hpp"

#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <utility>

#include "core/arrays/arrays.hpp"
#include "core/machine/commands.hpp"
#include "core/plans/places.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_caches.hpp"
#include "core/tables/noted_transaction.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/task_hooks.hpp"
#include "core/tasks/task_transitions.hpp"
#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

v1::TaskSpec array_of_two() {
  v1::TaskSpec spec = machine_fixture::spec();
  spec.mutable_fan_out()->set_range_first(1);
  spec.mutable_fan_out()->set_range_last(2);
  return spec;
}

/// One command that never ends, in which a test calls the rules directly.
struct open_command {
  open_command() {
    state.rows = rows.get();
    state.meta.rules_level = rules_level_max;
    state.signatures.load(tables, state.counters);
  }

  task_id apply(const v1::Command& command) {
    const v1::Outcome outcome = apply_command(on, command);
    INFO(outcome.status().message());
    REQUIRE(is_ok(outcome.status()));
    return {outcome.id()};
  }
  task_id create(const v1::TaskSpec& spec = machine_fixture::spec()) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = spec;
    return apply(command);
  }
  plan_record create_plan() {
    v1::Command command;
    v1::CreatePlan& plan = *command.mutable_create_plan();
    plan.mutable_begin()->mutable_document()->set_name("p");
    test::set_plan_flags(command);
    plan.mutable_begin()->set_step_count(1);
    v1::PlannedStep& step = *plan.add_steps();
    step.mutable_step()->set_name("a");
    step.mutable_task()->set_type("t");
    return load_plan(on, apply(command)).value();
  }
  void cancel(task_id id) {
    v1::TaskStatus status = require_step(on, id);
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT});
  }

  std::unique_ptr<row_caches> rows = std::make_unique<row_caches>();
  machine_state state;
  memory_tables tables;
  noted_transaction noted{tables, state.undo, nullptr};
  effects out;
  context on{state, noted, out, 1'000'000, {}};
};

auto assertion_in(const std::string& file) { return Catch::Contains("assertion failed at " + file + ":"); }

/// Completes an item whose array has forgotten that it is under way.
v1::Outcome complete_uncounted_item() {
  machine_fixture hive;
  const std::uint64_t head = hive.created(array_of_two());
  const v1::Worker worker = hive.registered();
  const std::uint64_t item = hive.leased(worker).at(0);
  const std::uint64_t array = hive.status(head).array_id();
  v1::Array row = read_array(hive.tables, array);
  row.set_under_way(0);
  hive.tables.put(table::array, array_key(array), row.SerializeAsString());
  const v1::Outcome outcome = hive.complete(worker, item);
  CHECK(hive.status(item).state() == v1::TASK_STATE_LEASED);
  return outcome;
}

}  // namespace

TEST_CASE("a failed assertion names its place and its condition") {
  const int line = __LINE__ + 1;
  const auto check = [](int slots) { HIVE_ASSERT(slots > 0); };
  CHECK_NOTHROW(check(1));
  CHECK_THROWS_AS(check(0), broken_invariant);
  CHECK_THROWS_WITH(check(0), "assertion failed at assertion_test.cpp:" + std::to_string(line) + ": slots > 0");
}

TEST_CASE("a failed assertion undoes its command") {
  const v1::Outcome outcome = complete_uncounted_item();
  CHECK(outcome.status().code() == v1::ERROR_CODE_INTERNAL);
  CHECK_THAT(outcome.status().message(), assertion_in("item_places.cpp"));
}

TEST_CASE_METHOD(open_command, "a stale plan record cannot overwrite a newer one") {
  plan_record held = create_plan();
  SECTION("its own stores, another plan and a store that changes nothing leave it current") {
    held.status.set_sweep_next(7);
    store_plan(on, held);
    cancel(step_task(create_plan(), 0));
    plan_record same = load_plan(on, held.id).value();
    store_plan(on, same);
    CHECK_NOTHROW(store_plan(on, held));
  }
  SECTION("a step ends while the plan is held") {
    cancel(step_task(held, 0));
    CHECK_THROWS_WITH(store_plan(on, held), assertion_in("plan_record.cpp"));
  }
  SECTION("the plan is erased while it is held") {
    on.tables.erase(table::plan_status, plan_key(held.id));
    CHECK_THROWS_WITH(store_plan(on, held), assertion_in("plan_record.cpp"));
  }
}

TEST_CASE_METHOD(open_command, "a stale array record cannot overwrite a newer one") {
  const v1::TaskStatus head = require_step(on, create(array_of_two()));
  array_record held = require_array(on, head.array_id());
  item_source items{on, head};
  mark_reopened(on, head);
  CHECK_THROWS_WITH(store_array(on, held), assertion_in("array_record.cpp"));
  CHECK_THROWS_WITH(items.store(), assertion_in("array_record.cpp"));
  items.reload();
  CHECK_NOTHROW(items.store());
}

TEST_CASE_METHOD(open_command, "a stale status cannot overwrite a newer state, or bring back a purged task") {
  const task_id id = create();
  const v1::TaskStatus queued = require_step(on, id);
  cancel(id);
  CHECK_THROWS_WITH(store_status(on, id, queued), assertion_in("machine_state.cpp"));
  const v1::TaskStatus canceled = require_step(on, id);
  CHECK_NOTHROW(store_status(on, id, canceled));
  erase_task(on, id, canceled);
  CHECK_THROWS_WITH(store_status(on, id, canceled), assertion_in("machine_state.cpp"));
}

TEST_CASE_METHOD(open_command, "a change of state has to be stored before a hook hears of it, or its command ends") {
  const task_id id = step_task(create_plan(), 0);
  v1::TaskStatus status = require_step(on, id);
  CHECK_THROWS_WITH(on_member_ended(on, id, status), assertion_in("task_hooks.cpp"));
  transition(on, id, status, v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT);
  CHECK_FALSE(state.moved.are_all_stored());
  CHECK_THROWS_WITH(on_member_ended(on, id, status), assertion_in("task_hooks.cpp"));
  CHECK_THROWS_WITH(on_awaited_task_ended(on, id, status, {}), assertion_in("task_hooks.cpp"));
  store_status(on, id, status);
  CHECK(state.moved.are_all_stored());
  CHECK_NOTHROW(on_member_ended(on, id, status));
}

TEST_CASE("tasks that share a slot of moved_tasks are never taken for stale or unstored") {
  moved_tasks moved;
  for (std::uint64_t id = 1; id <= 100; ++id) moved.note_moved({id}, v1::TASK_STATE_QUEUED);
  moved.note_moved({100}, v1::TASK_STATE_FAILED);
  for (std::uint64_t id = 1; id < 100; ++id) {
    CHECK(moved.is_current({id}, v1::TASK_STATE_QUEUED));
    moved.note_stored({id});
  }
  CHECK_FALSE(moved.are_all_stored());
  moved.note_stored({100});
  CHECK(moved.are_all_stored());
}

TEST_CASE_METHOD(open_command, "transitions and leases check the state that they start from") {
  const auto fails = assertion_in("task_transitions.cpp");
  const task_id id = create();
  v1::TaskStatus status = require_step(on, id);
  CHECK_THROWS_AS(transition(on, id, status, v1::TASK_STATE_COMPLETED, {}), broken_invariant);
  CHECK_THROWS_WITH(transition(on, id, status, v1::TASK_STATE_LEASED, {}), fails);
  CHECK_THROWS_WITH(end_task(on, id, status, {v1::TASK_STATE_BLOCKED}), fails);
  CHECK_THROWS_WITH(start_task(on, id, status), fails);
  CHECK_THROWS_WITH(fail_attempt(on, id, status, {}), fails);
  CHECK_THROWS_WITH(return_task(on, id, status, {}, /*is_pausing=*/true), fails);
  CHECK_THROWS_WITH(request_cancel(on, id, status, {}, {}), fails);
  CHECK_THROWS_WITH(take_lease(on, id, status, worker_id{}, v1::TASK_STATE_LEASED, {}), fails);
  take_lease(on, id, status, worker_id{}, v1::TASK_STATE_RUNNING, {});
  CHECK_THROWS_WITH(take_lease(on, id, status, worker_id{}, v1::TASK_STATE_RUNNING, {}), fails);
  CHECK_THROWS_WITH(erase_task(on, id, status), fails);
}

TEST_CASE_METHOD(open_command, "counts cannot wrap around") {
  plan_record plan = create_plan();
  const task_id id = step_task(plan, 0);
  v1::TaskStatus step = require_step(on, id);
  SECTION("places") {
    step.set_has_place(true);
    CHECK_THROWS_WITH(leave_place(plan, step), assertion_in("places.cpp"));
  }
  SECTION("final steps") {
    step.set_state(v1::TASK_STATE_CANCELED);
    CHECK_THROWS_WITH(count_final_step(on, plan, step, /*is_revived=*/true), assertion_in("plan_record.cpp"));
    count_final_step(on, plan, step, /*is_revived=*/false);
    CHECK_THROWS_WITH(count_final_step(on, plan, step, /*is_revived=*/false), assertion_in("plan_record.cpp"));
  }
  SECTION("the tasks of a signature") {
    state.signatures.count_task(step.signature_id(), -1, state.counters);
    CHECK_THROWS_WITH(erase_task(on, id, step), assertion_in("task_transitions.cpp"));
  }
  SECTION("the leases of a worker") {
    take_lease(on, id, step, worker_id{1}, v1::TASK_STATE_LEASED, {});
    state.workers[1].held = 0;
    CHECK_THROWS_WITH(cancel(id), assertion_in("task_index.cpp"));
  }
}

TEST_CASE("the tables of tests refuse to insert a row twice") {
  memory_tables tables;
  tables.insert(table::lease, "a", {});
  CHECK_THROWS_AS(tables.insert(table::lease, "a", {}), broken_invariant);
}
