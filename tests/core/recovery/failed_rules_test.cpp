#include <string>
#include <utility>

#include "core/records/failed_timers.hpp"
#include "core/state/rules_level.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"
#include "tests/core/recovery/faulty_tables.hpp"

namespace hive::core {
namespace {

/// Applies every command to a leader with a bug, and to a follower that only has the leader's verdict.
struct buggy_fixture : current_plan_fixture {
  using current_plan_fixture::current_plan_fixture;

  v1::Outcome apply_with_bug(v1::Command command) {
    command.set_time_unix_ms(now);
    rules.flush(tables);
    memory_tables follower_tables = tables.inner;
    faulty_tables faulty{tables, bug};
    out.clear();
    v1::Outcome outcome = rules.apply(command, faulty, out);
    rules.flush(tables);
    if (!rules.failed_at()) return outcome;
    ++failures;
    CHECK(outcome.status().code() == v1::ERROR_CODE_INTERNAL);
    machine follower;
    effects ignored;
    REQUIRE(follower.load(follower_tables));
    follower.skip(command, *rules.failed_at(), follower_tables, ignored, rules.failed_task());
    follower.flush(follower_tables);
    CHECK((follower_tables == tables.inner));
    return outcome;
  }
  void tick_with_bug() {
    v1::Command tick;
    tick.mutable_tick()->set_limit(1'000);
    int ticks = 0;
    for (auto due = rules.next_due_unix_ms(tables); due >= 0 && due <= now; due = rules.next_due_unix_ms(tables)) {
      apply_with_bug(tick);
      REQUIRE(++ticks < 100);
    }
  }
  v1::Outcome offer_with_bug() {
    v1::Command command;
    command.mutable_offer_slots()->set_worker_id(worker.id());
    command.mutable_offer_slots()->set_session(worker.session());
    command.mutable_offer_slots()->set_slots(10);
    return apply_with_bug(std::move(command));
  }
  v1::Outcome complete_with_bug(const std::string& name) {
    v1::Command command;
    (*command.mutable_report() = report(name)).mutable_completed()->set_result("1");
    command.set_reporting_worker_id(worker.id());
    return apply_with_bug(std::move(command));
  }

  void break_table(table broken) {
    bug = [broken](table where, std::string_view) { return where == broken; };
  }
  void break_status_of(std::uint64_t id) {
    bug = [id](table where, std::string_view at) { return where == table::task_status && read_u64(at, 0) == id; };
  }
  void create_plain(const std::string& name, std::int64_t delay_ms = 0) {
    v1::TaskSpec spec;
    spec.set_type("t");
    if (delay_ms != 0) spec.set_not_before_unix_ms(now + delay_ms);
    create_task(name, spec);
  }
  [[nodiscard]] bool has_failed_internally(std::uint64_t id) const {
    return task(id).state() == v1::TASK_STATE_FAILED && task(id).reason() == v1::REASON_INTERNAL_ERROR;
  }
  [[nodiscard]] std::string explanation(std::uint64_t id) const {
    const auto told = explain_task(tables.inner, {id}, now, [](worker_id) { return worker_liveness{}; });
    REQUIRE(told);
    return told->summary();
  }

  faulty_tables::selector bug = [](table, std::string_view) { return false; };
  int failures = 0;
};

}  // namespace

TEST_CASE_METHOD(buggy_fixture, "a step whose timer throws fails, and its plan follows its failure policy") {
  v1::PlanDocument made = document({{"late"}, {"next", {"late"}}, {"cleanup"}});
  made.mutable_steps(0)->mutable_task()->set_not_before_unix_ms(now + 100);
  test::make_finally(*made.mutable_steps(2));
  create(made);
  now += 100;
  bug = [&](table where, std::string_view at) { return where == table::ready && read_u64(at, 8) == ids["late"]; };
  tick_with_bug();
  CHECK(failures == 1);
  CHECK(has_failed_internally(ids["late"]));
  CHECK(run_all() == step_names{"cleanup"});
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  CHECK_THAT(plan_status().reason_text(), Catch::StartsWith("step late failed: hive hit an internal error"));
  CHECK(tables.size(table::failed_timer) == 0);

  REQUIRE(is_ok(retry().status()));
  CHECK(run_all() == step_names{"late", "next", "cleanup"});
}

TEST_CASE("explain names a timer that stays set aside, and the next level arms it again") {
  buggy_fixture hive{rules_level_min};
  hive.is_checking = false;
  v1::PlanDocument made = buggy_fixture::document({{"late"}, {"next", {"late"}}});
  made.mutable_steps(0)->mutable_task()->set_not_before_unix_ms(hive.now + 100);
  hive.create(made);
  hive.create_plain("other", 200);
  hive.now += 100;
  hive.break_table(table::ready);
  const key timer = timer_key(hive.now, timer_kind::ready, hive.ids["late"]);
  REQUIRE(hive.tables.erase(table::timer, timer));
  hive.tables.put(table::failed_timer, timer, {});
  hive.tick_with_bug();
  CHECK(hive.state("late") == v1::TASK_STATE_SCHEDULED);
  CHECK(hive.tables.size(table::failed_timer) == 1);
  CHECK_THAT(hive.explanation(hive.ids["late"]), Catch::Contains("internal error"));
  CHECK_THAT(hive.explanation(hive.plan), Catch::Contains(to_string(task_id{hive.ids["late"]})));
  CHECK_THAT(hive.explanation(hive.ids["other"]), Catch::StartsWith("Scheduled to start"));

  hive.raise_to(rules_level_max);
  hive.tick_with_bug();
  CHECK(hive.has_failed_internally(hive.ids["late"]));
  CHECK(hive.plan_state() == v1::PLAN_STATE_FAILED);
  hive.expect_consistent();
}

TEST_CASE_METHOD(buggy_fixture, "a task that has lost its spec fails, and does not block the offers for other tasks") {
  create_plain("broken");
  create_plain("sound");
  tables.inner.erase(table::task_spec, key{}.u64(ids["broken"]));
  CHECK(offer_with_bug().status().code() == v1::ERROR_CODE_INTERNAL);
  CHECK(out.events.back().rule().task_id() == ids["broken"]);
  tick_with_bug();
  CHECK(has_failed_internally(ids["broken"]));
  CHECK(offer_with_bug().count() == 1);
  CHECK(state("sound") == v1::TASK_STATE_LEASED);
  CHECK(tables.size(table::failed_timer) == 0);
}

TEST_CASE_METHOD(buggy_fixture, "a report that throws fails its task instead of running it again") {
  create(document({{"a"}, {"b"}}, v1::FAILURE_POLICY_CONTINUE));
  lease();
  break_table(table::task_result);
  complete_with_bug("a");
  tick_with_bug();
  CHECK(has_failed_internally(ids["a"]));
  REQUIRE(out.revocations.size() == 1);
  CHECK(out.revocations[0].task.value == ids["a"]);
  complete("b");
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE_METHOD(buggy_fixture, "a task that throws when its worker is lost does not keep the worker's other tasks") {
  create_plain("broken");
  create_plain("sound");
  lease();
  bug = [&](table where, std::string_view at) { return where == table::ready && read_u64(at, 8) == ids["broken"]; };
  v1::Command lose;
  lose.mutable_end_worker()->set_worker_id(worker.id());
  lose.mutable_end_worker()->set_is_lost(true);
  CHECK(apply_with_bug(lose).status().code() == v1::ERROR_CODE_INTERNAL);
  tick_with_bug();
  CHECK(apply_with_bug(lose).count() == 1);
  CHECK(has_failed_internally(ids["broken"]));
  CHECK(state("sound") == v1::TASK_STATE_QUEUED);
  expect_consistent();
}

TEST_CASE_METHOD(buggy_fixture, "an array that was being canceled still fails in order, and its plan cleans up") {
  v1::PlanDocument made = document({{"each"}, {"cleanup"}});
  fan_out(*made.mutable_steps(0)->mutable_task(), 1, 0);
  test::make_finally(*made.mutable_steps(1));
  create(made);
  lease();
  REQUIRE(is_ok(cancel_step("each").status()));
  bug = [&](table where, std::string_view) { return where == table::array && failures == 0; };
  tick_with_bug();
  REQUIRE(failures == 1);
  confirm_cancel("each[0]");
  CHECK(has_failed_internally(ids["each"]));
  CHECK(run_all() == step_names{"cleanup"});
}

TEST_CASE_METHOD(buggy_fixture, "a later cancel does not hide an array's internal error") {
  v1::PlanDocument made = document({{"each"}});
  fan_out(*made.mutable_steps(0)->mutable_task(), 1, 0);
  create(made);
  lease();
  REQUIRE(is_ok(cancel_step("each").status()));
  bug = [&](table where, std::string_view) { return where == table::array && failures == 0; };
  tick_with_bug();
  REQUIRE(failures == 1);
  REQUIRE(is_ok(cancel_step("each").status()));
  confirm_cancel("each[0]");
  CHECK(has_failed_internally(ids["each"]));
}

TEST_CASE_METHOD(buggy_fixture, "a plan that cannot fail in order fails at once, with all its steps") {
  create(document({{"a"}, {"running"}, {"lost", {"a"}}, {"last", {"lost", "running"}}}));
  lease();
  tables.inner.erase(table::task_status, key{}.u64(ids["lost"]));
  if (GENERATE(false, true)) {
    complete_with_bug("a");
  } else {
    v1::Command command;
    command.mutable_control_plan()->set_plan_id(plan);
    command.mutable_control_plan()->set_action(v1::ControlPlan::ACTION_CANCEL);
    apply_with_bug(command);
  }
  REQUIRE(failures == 1);
  tick_with_bug();
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  for (const std::uint64_t id : {plan, ids["a"], ids["running"], ids["last"]}) CHECK(has_failed_internally(id));
  CHECK(tables.size(table::lease) == 0);
  CHECK(tables.size(table::failed_timer) == 0);
}

TEST_CASE_METHOD(buggy_fixture, "a sub-plan whose record is missing fails its step") {
  v1::PlanDocument made = document({{"outer"}});
  made.mutable_steps(0)->clear_task();
  *made.mutable_steps(0)->mutable_sub_plan()->mutable_document() = document({{"inner"}});
  create(made);
  tick_all();
  const std::uint64_t sub_plan = status("outer").sub_plan().plan_id();
  tables.inner.erase(table::plan, key{}.u64(sub_plan));
  v1::Command command;
  command.mutable_cancel_task()->set_task_id(ids["outer"]);
  apply_with_bug(command);
  tick_with_bug();
  CHECK(has_failed_internally(ids["outer"]));
  CHECK(has_failed_internally(sub_plan));
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE_METHOD(buggy_fixture, "a task that cannot be ended at all stops being tried, and a later cancel ends it") {
  create_plain("broken");
  break_status_of(ids["broken"]);
  offer_with_bug();
  tick_with_bug();
  CHECK(failures == 4);  // the offer, and the three ways to fail the task
  CHECK_THAT(explanation(ids["broken"]), Catch::Contains("internal error"));
  offer_with_bug();
  CHECK(rules.next_due_unix_ms(tables) > now);
  CHECK(count_failed_timers(tables.inner) == 1);

  REQUIRE(is_ok(cancel_step("broken").status()));
  CHECK(state("broken") == v1::TASK_STATE_CANCELED);
  CHECK(count_failed_timers(tables.inner) == 0);
}

TEST_CASE("a matrix item that is too deep to be read back is refused, and fails its array if release 1.1.0 stored it") {
  const auto matrix = [](std::size_t depth) {
    v1::Command command;
    v1::TaskSpec& spec = *command.mutable_create_task()->mutable_spec();
    spec.set_type("t");
    v1::FanOut::Axis& axis = *spec.mutable_fan_out()->add_axes();
    axis.set_name("x");
    axis.set_values(std::string(depth, '[') + "1" + std::string(depth, ']'));
    return command;
  };
  buggy_fixture hive;
  const std::uint64_t stored = hive.applied(matrix(63)).id();
  std::pair<std::string, std::string> items;
  hive.tables.scan(table::array_value, {}, [&](std::string_view at, std::string_view row) {
    if (row.starts_with("[{")) items = {std::string{at}, std::string{row}};
    return true;
  });
  hive.tables.put(table::array_value, items.first, items.second.replace(items.second.find("[1]"), 3, "[[1]]"));
  CHECK_THAT(hive.offer_with_bug().status().message(), Catch::Contains(to_string(task_id{stored})));
  hive.tick_with_bug();
  CHECK(hive.has_failed_internally(stored));

  CHECK(hive.apply(matrix(64)).status().field() == "spec.fan_out.items");
  hive.applied(matrix(63));
  CHECK(hive.lease().size() == 1);

  v1::PlanDocument made = buggy_fixture::document({{"each"}});
  *made.mutable_steps(0)->mutable_task()->mutable_fan_out() = matrix(64).create_task().spec().fan_out();
  hive.create(made);
  CHECK_THAT(hive.status("each").reason_text(), Catch::StartsWith("foreach: an item has lists and maps"));
}

TEST_CASE_METHOD(buggy_fixture, "a row that cannot be decoded is not taken for a broken rule") {
  create_plain("damaged", 100);
  tables.inner.put(table::task_status, key{}.u64(ids["damaged"]), "\xff");
  now += 100;
  CHECK_THROWS_AS(tick_with_bug(), table_error);
}

TEST_CASE_METHOD(buggy_fixture, "the checker reports a missing row that one of its look-ups needs") {
  v1::TaskSpec spec;
  spec.set_type("t");
  spec.set_payload('"' + std::string(1'000, 'x') + '"');
  tables.inner.erase(table::task_payload, key{}.u64(create_task("large", spec)));
  CHECK(check(tables.inner).violations_size() > 0);
}

}  // namespace hive::core
