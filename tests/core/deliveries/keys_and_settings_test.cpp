// Unique keys and settings that would otherwise do the wrong thing without a word.
#include <catch2/catch.hpp>
#include <string>

#include "core/queries/dropped_settings.hpp"
#include "core/queries/history.hpp"
#include "tests/core/deliveries/deliveries_fixture.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(deliveries_fixture, "a key that lasts always gets no successor") {
  v1::Command first = keyed("say");
  SECTION("of a created task") { run(holder_spec(v1::Unique::ALWAYS)); }
  SECTION("of a start") { *first.mutable_signal_task()->mutable_start() = holder_spec(v1::Unique::ALWAYS); }
  const auto id = applied(first).id();
  tell();
  CHECK(finish_after(id, 1) == 0);
  CHECK(dropped(id) == entry_texts{"say: 1"});
  CHECK(code_of(apply(keyed("say"))) == errc::failed_precondition);
}

TEST_CASE_METHOD(deliveries_fixture, "a create names a holder of another type, or refuses it") {
  const auto holder = run(holder_spec());
  const auto on_conflict = GENERATE(v1::Unique::RETURN, v1::Unique::RESTART);
  v1::Command command;
  v1::TaskSpec& other = *command.mutable_create_task()->mutable_spec() = holder_spec();
  other.set_type("other");
  other.mutable_unique()->set_on_conflict(on_conflict);
  other.mutable_unique()->set_is_type_checked(true);
  CHECK(verdict(apply(command)) == "already_exists spec.unique.key");
  CHECK_FALSE(task(holder).journal().has_stop());
  other.mutable_unique()->clear_is_type_checked();
  const v1::Outcome outcome = applied(command);
  CHECK_THAT(outcome.warning(), Catch::Contains(named(holder)));
  CHECK(outcome.holder_type() == (on_conflict == v1::Unique::RETURN ? "function" : ""));
}

TEST_CASE_METHOD(deliveries_fixture, "warnings name a limit that is not set, and the settings that a change drops") {
  v1::Command submit;
  *submit.mutable_create_task()->mutable_spec() = of_type("other");
  v1::LimitUse& use = *submit.mutable_create_task()->mutable_spec()->add_limits();
  use.set_name("db");
  use.set_units(1);
  CHECK_THAT(applied(submit).warning(), Catch::Contains("is not set"));

  v1::Command set;
  v1::Limit& limit = *set.mutable_set_limit()->mutable_limit();
  limit.set_name("db");
  limit.set_max_running(1);
  limit.set_total(5);
  CHECK(applied(set).warning().empty());
  CHECK(applied(submit).warning().empty());
  limit.clear_total();
  SECTION("unread") { CHECK_THAT(applied(set).warning(), Catch::Contains("drops total;")); }
  SECTION("after reading them") {
    limit.set_changed_unix_ms(now);
    CHECK(applied(set).warning().empty());
  }
}

TEST_CASE("the update of a schedule names the arguments and options that it drops") {
  v1::ScheduleSpec before;
  before.add_cron("@daily");
  before.set_time_zone("Europe/Oslo");
  v1::SetSchedule update;
  update.mutable_spec()->set_every_ms(1000);
  SECTION("of a plan") {
    before.mutable_plan()->set_arguments(R"({"source": "production", "size": 1})");
    update.mutable_spec()->mutable_plan()->set_arguments(R"({"size": 2})");
    CHECK_THAT(warn_of_schedule_update(before, update), Catch::Contains("drops plan.arguments.source;"));
  }
  SECTION("of a task") {
    before.mutable_task()->set_type_module("shop");
    before.mutable_task()->add_limits()->set_name("db");
    before.mutable_task()->mutable_retry()->set_max_attempts(9);
    update.mutable_spec()->mutable_task()->mutable_retry()->set_max_attempts(3);  // the default
    CHECK_THAT(warn_of_schedule_update(before, update),
               Catch::Contains("drops task.retry.max_attempts, task.limits.db;"));
  }
}

TEST_CASE_METHOD(deliveries_fixture, "a random key of 32 hex digits counts as chosen") {
  const auto class_for = [&](const std::string& idempotency_key) {
    v1::TaskSpec made = of_type("other");
    made.set_idempotency_key(idempotency_key);
    const auto id = run(made);
    finish(id);
    const auto [kind, ended, bytes] = read_finished_task(tables.inner, id, now).value();
    return kind;
  };
  CHECK(class_for("3f2b8c1d9e7a4b60a5c4d3e2f1a09b87") == history_class::with_live_key);
  CHECK(class_for("3f2b8c1d9e7a4b60a5c4-10000000007") == history_class::completed);
  CHECK(class_for("3f2b8c1d9e7a4b60a5c4000000000007") == history_class::completed);
}

TEST_CASE_METHOD(deliveries_fixture, "a create warns if the holder of its key waits in another queue") {
  v1::Command command;
  v1::TaskSpec& made = *command.mutable_create_task()->mutable_spec() = holder_spec();
  made.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  applied(command);
  CHECK(applied(command).warning().empty());
  made.set_queue("night");
  CHECK_THAT(applied(command).warning(), Catch::Contains(R"(waits in the queue "default", not "night")"));
  take();
  CHECK(applied(command).warning().empty());
}

}  // namespace hive::core
