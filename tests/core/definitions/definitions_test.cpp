#include <string>

#include <catch2/catch.hpp>

#include "core/machine/commands.hpp"
#include "core/records/definition_rows.hpp"
#include "tests/core/schedules/schedule_fixture.hpp"

namespace hive::core {
namespace {

/// A definition of one step. Its description tells the versions apart.
v1::Command define_command(const std::string& description) {
  v1::Command command;
  v1::DefinePlan& define = *command.mutable_define_plan();
  define.set_name("d");
  define.mutable_document()->set_description(description);
  define.mutable_document()->add_steps()->set_name("a");
  define.mutable_create_plan()->mutable_begin()->set_step_count(1);
  v1::PlannedStep& step = *define.mutable_create_plan()->add_steps();
  step.mutable_step()->set_name("a");
  *step.mutable_task() = machine_fixture::spec();
  return command;
}

v1::ScheduleSpec schedule_of_version(std::uint32_t version) {
  v1::ScheduleSpec spec;
  spec.set_name("s");
  spec.set_every_ms(1000);
  spec.mutable_definition()->set_name("d");
  spec.mutable_definition()->set_version(version);
  return spec;
}

}  // namespace

TEST_CASE_METHOD(schedule_fixture, "a definition keeps its newest 1,000 versions and those that schedules pin") {
  REQUIRE(apply(define_command("1")).definition().version() == 1);
  made(schedule_of_version(1), now + 1000);
  for (int i = 2; i <= 1002; ++i) REQUIRE(is_ok(apply(define_command(std::to_string(i))).status()));
  CHECK(read_definition(tables, "d", 1));
  CHECK(read_definition(tables, "d", 3).failure().message ==
        "the definition 'd' has no version 3 any more; its newest is 1002");
  CHECK(read_definition(tables, "d", 4));
  CHECK(tables.size(table::definition_version) == 1000);
  check_tables();
}

TEST_CASE_METHOD(schedule_fixture, "a definition keeps at most 64 MiB of versions") {
  for (int i = 1; i <= 70; ++i) {
    v1::Command command = define_command(std::to_string(i));
    command.mutable_define_plan()->mutable_source()->assign(1'000'000, '#');
    REQUIRE(is_ok(apply(command).status()));
    log.clear();
  }
  CHECK(tables.size(table::definition_version) == 67);
  CHECK(read_definition(tables, "d", 0)->definition().version() == 70);
}

TEST_CASE_METHOD(schedule_fixture, "the checker finds a missing row in each table of definitions") {
  REQUIRE(is_ok(apply(define_command("1")).status()));
  const std::uint64_t schedule = made(schedule_of_version(0), now + 1000);
  const v1::Outcome fired = fire_by_hand(schedule, now);
  REQUIRE(is_ok(fired.status()));
  check_tables();
  const int lost = GENERATE(0, 1, 2, 3);
  if (lost == 0) REQUIRE(tables.erase(table::definition, "d"));
  if (lost == 1) REQUIRE(tables.erase(table::definition_version, definition_version_key("d", 1)));
  if (lost == 2) REQUIRE(tables.erase(table::definition_run, definition_user_key("d", fired.id())));
  if (lost == 3) REQUIRE(tables.erase(table::definition_schedule, definition_user_key("d", schedule)));
  CHECK_FALSE(check(tables).violations().empty());
}

TEST_CASE_METHOD(schedule_fixture,
                 "a definition and its schedule hold the files that they name until they are deleted") {
  const auto stored_tree = [this](char digit) {
    const std::string tree(64, digit);
    tables.put(table::file_tree, tree, {});
    return R"({"$file": ")" + tree + R"(", "bytes": 0})";
  };
  v1::Command define = define_command("1");
  define.mutable_define_plan()->mutable_document()->add_parameters()->set_default_value(stored_tree('a'));
  REQUIRE(is_ok(apply(define).status()));
  CHECK(tables.size(table::file_tree_use) == 1);
  v1::ScheduleSpec schedule = schedule_of_version(0);
  schedule.mutable_definition()->set_arguments(R"({"x": )" + stored_tree('b') + "}");
  made(schedule, now + 1000);
  CHECK(tables.size(table::file_tree_use) == 2);
  REQUIRE(is_ok(remove("s").status()));
  CHECK(tables.size(table::file_tree_use) == 1);
  v1::Command removal;
  removal.mutable_delete_definition()->set_name("d");
  REQUIRE(is_ok(apply(removal).status()));
  CHECK(tables.size(table::file_tree_use) == 0);
}

}  // namespace hive::core
