// Plans and schedules keep the edition that they were stored with.
#include <string>

#include <catch2/catch.hpp>

#include "core/queries/queries.hpp"
#include "core/records/log_row.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/rules_level.hpp"
#include "core/validation/fan_out_rules.hpp"
#include "core/validation/spec_rules.hpp"
#include "plan_files/plan_files.hpp"
#include "tests/core/plans/plan_fixture.hpp"

namespace hive::core {
namespace {

struct edition_fixture : plan_fixture {
  void raise_to(std::uint32_t level) {
    v1::Command command;
    command.mutable_raise_rules()->set_level(level);
    applied(std::move(command));
  }

  /// Its second step is filled in only after the first has ended.
  static v1::PlanDocument late_echo() {
    return plan_files::read_plan(
               "params: {note: 'a; b', v: 3.10}\nsteps:\n- {name: first, run: a}\n"
               "- {name: echo, needs: first, run: 'echo ${{ params.note }} ${{ params.v }}'}",
               "p.yaml")
        ->document();
  }

  std::string command_after_first() {
    lease();
    start("first");
    auto done = report("first");
    done.mutable_completed();
    say(done);
    return get_task(tables.inner, task_id{ids.at("echo")}, true, false)->spec().payload();
  }

  [[nodiscard]] std::string log_of(std::uint64_t id) const {
    const auto row = tables.inner.get(table::task_log, key{}.u64(id).u64(0));
    return row ? read_log_row(*row).chunks(0).data() : std::string{};
  }

  /// The items of an array outside any plan, as processes get them.
  std::string items_of(const v1::FanOut& items) {
    v1::Command command;
    v1::TaskSpec& spec = *command.mutable_create_task()->mutable_spec();
    spec.set_type("other");
    spec.mutable_retry()->set_max_attempts(1);
    *spec.mutable_fan_out() = items;
    REQUIRE(normalize_spec(spec, {}, {}));
    ids["array"] = applied(std::move(command)).id();
    const v1::Array row = read_array(tables.inner, status("array").array_id());
    item_reader reader{tables.inner, status("array").array_id(), row};
    std::string texts;
    for (std::uint32_t i = 0; i < row.count(); ++i) texts += expr::to_text(reader.at(i)) + " ";
    return texts;
  }
};

constexpr const char* pasted = R"({"argv":["/bin/sh","-c","echo a; b 3.1"]})";
constexpr const char* protected_command = R"({"argv":["/bin/sh","-c","echo 'a; b' 3.10"]})";

}  // namespace

TEST_CASE_METHOD(edition_fixture, "a new plan passes a value with shell syntax as text, and the step's log says so") {
  raise_to(level_20);
  create(late_echo());
  CHECK(command_after_first() == protected_command);
  CHECK(log_of(ids.at("echo")) ==
        "[hive: ${{ params.note }} contains shell syntax and was passed as text; use raw() if it is code]\n");
}

TEST_CASE_METHOD(edition_fixture, "only the log of the item with shell syntax says that it was passed as text") {
  raise_to(level_20);
  create(plan_files::read_plan("steps: [{name: a, foreach: [x, 'y | z'], run: 'echo ${{ item }}'}]", "p.yaml")
             ->document());
  REQUIRE(lease().size() == 2);
  CHECK(log_of(status("a").array_id()).empty());
  CHECK_THAT(log_of(status("a").array_id() + 1), Catch::StartsWith("[hive: ${{ item }} contains shell syntax"));
}

TEST_CASE_METHOD(edition_fixture, "a plan that was stored at level 19 behaves as before") {
  raise_to(level_19);
  create(late_echo());
  raise_to(level_20);
  CHECK(command_after_first() == pasted);
  CHECK(log_of(ids.at("echo")).empty());
}

TEST_CASE_METHOD(edition_fixture, "a schedule makes plans of the edition that it was set with") {
  const std::uint32_t level = GENERATE(level_19, level_20);
  raise_to(level);
  v1::Command set;
  v1::ScheduleSpec& schedule = *set.mutable_set_schedule()->mutable_spec();
  schedule.set_name("nightly");
  schedule.add_cron("@daily");
  *schedule.mutable_plan() = late_echo();
  *set.mutable_set_schedule()->mutable_plan() = create_command(late_echo()).create_plan();
  v1::Command fire;
  fire.mutable_fire_schedule()->set_schedule_id(applied(std::move(set)).schedule().id());
  fire.mutable_fire_schedule()->set_is_by_hand(true);
  if (level < level_20) raise_to(level_20);
  adopt(applied(std::move(fire)));
  CHECK(command_after_first() == (level < level_20 ? pasted : protected_command));
}

TEST_CASE_METHOD(edition_fixture, "the items of a task array are passed on as they were written") {
  v1::FanOut list;
  list.set_items(R"([2.0, 3.10, {"b": 1, "a": 2}])");
  raise_to(level_19);
  CHECK(items_of(list) == R"(2 3.1 {"a":2,"b":1} )");
  raise_to(level_20);
  list.set_items(R"([2.0, 12345678901234567890123, {"b": 1.10, "a": 1, "a": 2}, "x", null])");
  CHECK(items_of(list) == R"(2.0 12345678901234567890123 {"b":1.10,"a":1,"a":2} x null )");
  v1::FanOut range;
  REQUIRE(set_range("098-101", range));
  CHECK(items_of(range) == "098 099 100 101 ");
}

}  // namespace hive::core
