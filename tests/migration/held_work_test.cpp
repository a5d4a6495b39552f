// Which old plans, schedules and definitions wait for a user after the conversion, and which go on.
#include <google/protobuf/text_format.h>

#include "core/records/conversion_notice.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/record_reader.hpp"
#include "tests/migration/old_data.hpp"

namespace hive::test {
namespace {

using core::table;

const std::string function_step = R"(steps { name: "a" task { type: "f" } })";
const std::string templated_function =
    R"(steps { name: "a" has_templates: true task { type: "f" payload: '{"n":"${{ 1 }}"}' } })";
const std::string conditional_step = R"(steps { name: "a" condition: "1 == 1" task { type: "f" } })";
const std::string plain_command = R"(steps { name: "a" task { type: "process" payload: '{"argv":["true"]}' } })";
const std::string templated_command =
    R"(steps { name: "a" has_templates: true task { type: "process" payload: '{"argv":["echo","${{ 1 }}"]}' } })";
const std::string listed_items = R"(steps { name: "a" task { type: "f" fan_out { items: "[1]" } } })";
const std::string computed_items =
    R"(steps { name: "a" has_templates: true task { type: "f" fan_out { items: '"${{ [1] }}"' } } })";
const std::string external_input =
    R"(parameters { name: "in" type: TYPE_STRING external: FINGERPRINT_CONTENT default_value: '"/in"' })" +
    function_step;

const std::string sub_plan_with_arguments = R"(steps { name: "outer" task { payload: '{"n":1}' } sub_plan { document {
    parameters { name: "n" type: TYPE_INTEGER } steps { name: "a" task { type: "f" } } } } })";

std::string in_sub_plan(const std::string& steps) {
  return R"(steps { name: "outer" sub_plan { document { )" + steps + " } } }";
}

v1::PlanDocument document_of(const std::string& text) {
  v1::PlanDocument document;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &document));
  return document;
}

v1::Command create_command(stored_as how, const std::string& text) {
  v1::Command command;
  *command.mutable_create_plan() = prepare_as(how, document_of(text));
  return command;
}

v1::Command define_command(stored_as how, const std::string& text) {
  v1::Command command;
  v1::DefinePlan& define = *command.mutable_define_plan();
  define.set_name("d");
  set_flags(*define.mutable_document() = document_of(text), how);
  *define.mutable_create_plan() = prepare_as(how, document_of(text));
  return command;
}

/// Without a plan, the schedule starts the definition "d".
v1::Command schedule_command(stored_as how, const std::string& text = {}) {
  v1::Command command;
  v1::SetSchedule& set = *command.mutable_set_schedule();
  set.mutable_spec()->set_name("s");
  set.mutable_spec()->set_every_ms(60'000);
  set.set_next_fire_unix_ms(old_data::now_unix_ms + 60'000);
  set.set_next_start_unix_ms(set.next_fire_unix_ms());
  if (text.empty()) {
    set.mutable_spec()->mutable_definition()->set_name("d");
  } else {
    set_flags(*set.mutable_spec()->mutable_plan() = document_of(text), how);
    *set.mutable_plan() = prepare_as(how, document_of(text));
  }
  return command;
}

v1::Command trigger_command(std::uint64_t schedule) {
  v1::Command command;
  command.mutable_fire_schedule()->set_schedule_id(schedule);
  command.mutable_fire_schedule()->set_fire_unix_ms(old_data::now_unix_ms);
  command.mutable_fire_schedule()->set_is_by_hand(true);
  return command;
}

v1::Command release_command() {
  v1::Command command;
  command.mutable_hold_tasks()->set_name("label:hive.rules=old");
  return command;
}

/// Fires the due timers, which start sub-plans, and then makes an offer.
std::size_t count_leases(old_data& data, const v1::Worker& worker) {
  v1::Command tick;
  tick.mutable_tick()->set_limit(100);
  for (int i = 0; i < 4; ++i) data.applied(tick);
  return data.lease(worker).size();
}

v1::ScheduleStatus schedule_status(const old_data& data, std::uint64_t id) {
  return core::require_schedule(data.tables, id).status();
}

}  // namespace

TEST_CASE("an old plan is held exactly if one of its steps could differ, and runs once the hold is released") {
  using enum stored_as;
  const auto [how, text, is_held] = GENERATE(Catch::Generators::table<stored_as, std::string, bool>({
      {no_edition, function_step, false},
      {no_edition, templated_function, true},
      {no_edition, plain_command, false},
      {no_edition, listed_items, true},
      {no_edition, conditional_step, true},
      {no_edition, R"(result: "1" )" + function_step, true},
      {edition_2027, listed_items, false},
      {edition_2027, plain_command, false},
      {no_edition, in_sub_plan(plain_command), false},
      {no_edition, templated_command, true},
      {no_edition, computed_items, true},
      {no_edition, in_sub_plan(templated_command), true},
      {no_edition, in_sub_plan(in_sub_plan(templated_command)), true},
      {no_edition, sub_plan_with_arguments, true},
      {edition_2027, sub_plan_with_arguments, false},
      {edition_2027, templated_command, true},
      {edition_2027, computed_items, true},
      {edition_2027, external_input, true},
      {edition_2028, external_input, false},
      {edition_2028, in_sub_plan(templated_command), false},
  }));
  CAPTURE(how, text);
  old_data data;
  const v1::Worker worker = data.register_worker();
  data.applied(create_command(how, text));
  data.convert();
  CHECK(count_leases(data, worker) == (is_held ? 0 : 1));
  CHECK(is_ok(data.apply(release_command()).status()) == is_held);
  CHECK(count_leases(data, worker) == (is_held ? 1 : 0));
}

TEST_CASE("only the steps that may still run decide whether an old plan is held") {
  const bool has_failed = GENERATE(false, true);
  old_data data;
  const v1::Worker worker = data.register_worker();
  const std::string text = templated_command + R"(steps { name: "b" needs: "a" task { type: "f" } })";
  const std::uint64_t plan = data.applied(create_command(stored_as::no_edition, text)).id();
  v1::Command report;
  report.set_reporting_worker_id(worker.id());
  report.mutable_report()->set_task_id(data.lease(worker).at(0));
  report.mutable_report()->set_attempt(1);
  if (has_failed) report.mutable_report()->mutable_failed();
  if (!has_failed) report.mutable_report()->mutable_completed();
  data.applied(report);
  data.convert();

  v1::Command retry;
  retry.mutable_control_plan()->set_plan_id(plan);
  retry.mutable_control_plan()->set_action(v1::ControlPlan::ACTION_RETRY);
  if (has_failed) data.applied(retry);
  CHECK(count_leases(data, worker) == (has_failed ? 0 : 1));
}

TEST_CASE("an old plan is held if a retry would repeat a completed step that could differ") {
  const std::string relation = GENERATE("is_finally: true", R"(needs: "a" trigger: STEP_TRIGGER_ENDED)");
  old_data data;
  const v1::Worker worker = data.register_worker();
  const std::string text = function_step + R"(steps { name: "b" has_templates: true )" + relation +
                           R"( task { type: "process" payload: '{"argv":["echo","${{ 1 }}"]}' } })";
  const std::uint64_t plan = data.applied(create_command(stored_as::no_edition, text)).id();
  for (const bool has_failed : {true, false}) {
    v1::Command report;
    report.set_reporting_worker_id(worker.id());
    report.mutable_report()->set_task_id(data.lease(worker).at(0));
    report.mutable_report()->set_attempt(1);
    if (has_failed) report.mutable_report()->mutable_failed();
    if (!has_failed) report.mutable_report()->mutable_completed();
    data.applied(report);
  }
  data.convert();

  v1::Command retry;
  retry.mutable_control_plan()->set_plan_id(plan);
  retry.mutable_control_plan()->set_action(v1::ControlPlan::ACTION_RETRY);
  data.applied(retry);
  CHECK(count_leases(data, worker) == 0);
  data.applied(release_command());
  CHECK(count_leases(data, worker) == 1);
}

TEST_CASE("an old plan with the most labels is held too, and keeps its own") {
  old_data data;
  const v1::Worker worker = data.register_worker();
  v1::Command command = create_command(stored_as::no_edition, templated_command);
  const int labels_max = static_cast<int>(core::core_limits{}.labels_max);
  for (int i = 0; i < labels_max; ++i)
    command.mutable_create_plan()->mutable_begin()->mutable_document()->add_labels()->set_key(std::to_string(i));
  const std::uint64_t plan = data.applied(command).id();
  data.convert();
  CHECK(count_leases(data, worker) == 0);
  CHECK(core::views::read_spec(data.tables, plan)->labels_size() == labels_max + 1);
}

TEST_CASE("an old schedule that could differ is paused, and a triggered run is held") {
  const bool could_differ = GENERATE(false, true);
  old_data data;
  const v1::Worker worker = data.register_worker();
  const std::uint64_t id =
      data.applied(schedule_command(stored_as::no_edition, could_differ ? templated_command : plain_command))
          .schedule()
          .id();
  data.convert();
  CHECK(schedule_status(data, id).is_paused() == could_differ);
  CHECK_FALSE(schedule_status(data, id).is_paused_automatically());
  CHECK(schedule_status(data, id).pause_text().contains("store it again") == could_differ);
  data.applied(trigger_command(id));
  CHECK(count_leases(data, worker) == (could_differ ? 0 : 1));
}

TEST_CASE("the pause of an old schedule keeps the reason that a user gave") {
  old_data data;
  const std::uint64_t id = data.applied(schedule_command(stored_as::no_edition, templated_command)).schedule().id();
  v1::Command pause;
  pause.mutable_pause_schedule()->set_name("s");
  pause.mutable_pause_schedule()->set_is_paused(true);
  pause.mutable_pause_schedule()->set_message("until the audit");
  data.applied(pause);
  data.convert();
  CHECK_THAT(schedule_status(data, id).pause_text(),
             Catch::Contains("release 2.0") && Catch::EndsWith("until the audit"));
}

TEST_CASE("an old definition with a command cannot be started or linked until it is applied again") {
  const bool has_command = GENERATE(false, true);
  const std::string& text = has_command ? plain_command : function_step;
  old_data data;
  data.applied(define_command(stored_as::no_edition, text));
  const std::uint64_t schedule = data.applied(schedule_command(stored_as::no_edition)).schedule().id();
  data.convert();
  CHECK(core::read_definition(data.tables, "d", 1)->document().steps_size() == 1);
  CHECK(core::check_usable(*core::read_definition(data.tables, "d", 1)).has_value() == !has_command);
  CHECK(schedule_status(data, schedule).is_paused() == has_command);
  if (!has_command) return;

  const v1::Command caller =
      create_command(stored_as::edition_2028, R"(steps { name: "a" sub_plan { definition: "d" } })");
  CHECK_THAT(data.apply(caller).status().message(), Catch::Contains("apply it again"));
  data.applied(define_command(stored_as::edition_2028, text));
  data.applied(caller);
}

TEST_CASE("a schedule is set or resumed only once the refused definition that it needs is stored again") {
  const std::string plan = GENERATE("", R"(steps { name: "a" sub_plan { definition: "d" } })");
  old_data data;
  data.applied(define_command(stored_as::no_edition, plain_command));
  const std::uint64_t id = data.applied(schedule_command(stored_as::edition_2028, plan)).schedule().id();
  data.convert();
  v1::Command resume;
  resume.mutable_pause_schedule()->set_name("s");
  CHECK_THAT(data.apply(resume).status().message(),
             Catch::StartsWith("the schedule would skip every run") && Catch::Contains("apply it again"));
  CHECK(schedule_status(data, id).is_paused());
  v1::Command another = schedule_command(stored_as::edition_2028, plan);
  another.mutable_set_schedule()->mutable_spec()->set_name("t");
  CHECK_THAT(data.apply(another).status().message(), Catch::StartsWith("the schedule would skip every run"));
  data.applied(define_command(stored_as::edition_2028, plain_command));
  data.applied(resume);
  CHECK_FALSE(schedule_status(data, id).is_paused());
}

TEST_CASE("a run that calls a refused definition parks, and goes on once that is stored again") {
  const bool is_sub_plan = GENERATE(false, true);
  old_data data;
  data.applied(define_command(stored_as::no_edition, plain_command));
  v1::Command create;
  create.mutable_create_task()->mutable_spec()->set_type("flow");
  const std::uint64_t run = data.applied(create).id();
  data.convert();
  CHECK(core::read_conversion_notice(data.tables).text.contains("refused old definitions"));
  CHECK(core::read_definition_head(data.tables, "d")->newest().refusal().contains("apply it again"));

  const v1::Worker worker = data.register_worker();
  v1::Command call;
  call.set_reporting_worker_id(worker.id());
  v1::TaskReport& report = *call.mutable_report();
  report.set_task_id(data.lease(worker).at(0));
  report.set_attempt(1);
  REQUIRE(google::protobuf::TextFormat::ParseFromString(R"(key { kind: KIND_CALL name: "d" count: 1 } call {})",
                                                        report.mutable_record()));
  if (is_sub_plan) {
    report.mutable_record()->mutable_call()->mutable_plan();
    *call.mutable_child_plan() =
        prepare_as(stored_as::edition_2028, document_of(R"(steps { name: "a" sub_plan { definition: "d" } })"));
  } else {
    report.mutable_record()->mutable_call()->set_definition("d");
  }
  CHECK(data.apply(call).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
  const v1::TaskStatus parked = core::views::read_status(data.tables, run).value();
  CHECK(parked.reason() == v1::REASON_PARKED);
  CHECK(parked.journal().entries() == 0);
  CHECK(core::check(data.tables).violations().empty());

  data.applied(define_command(stored_as::edition_2028, plain_command));
  v1::Command tick;
  tick.mutable_tick()->set_limit(100);
  tick.set_time_unix_ms(parked.due_unix_ms());
  data.rules.apply(tick, data.tables, data.out);
  REQUIRE(data.lease(worker) == std::vector{run});
  report.set_attempt(2);
  CHECK(data.applied(call).journal().entry().child_task_id() != 0);
}

TEST_CASE("a member of release 1.4.0 is converted only if it stores an old plan, or its log brings one") {
  const stored_as how = GENERATE(stored_as::no_edition, stored_as::edition_2027, stored_as::edition_2028);
  const auto make = GENERATE(&create_command, &define_command, &schedule_command);
  const bool is_applied = GENERATE(false, true);
  const v1::Command command = make(how, function_step);
  CAPTURE(how, command.body_case(), is_applied);
  old_data data;
  data.found_cluster();
  CHECK_FALSE(migration::is_old(data.tables));
  if (is_applied) data.applied(command);
  if (!is_applied) data.append(command);
  const bool is_old = how != stored_as::edition_2028;
  CHECK(migration::is_old(data.tables) == is_old);
  CHECK(migration::is_old_entry(core::rules_level_min, 3, old_data::entry_of(command)) == is_old);
  CHECK_FALSE(migration::is_old_entry(core::rules_level_max, 3, old_data::entry_of(command)));
}

}  // namespace hive::test
