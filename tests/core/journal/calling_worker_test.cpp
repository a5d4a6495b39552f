#include <catch2/catch.hpp>
#include <string>
#include <utility>

#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(journal_fixture, "a child and the events that create it name the worker that called it") {
  v1::Command create;
  create.set_by("user ops");
  *create.mutable_create_task()->mutable_spec() = of_type("function");
  const auto id = applied(create).id();
  take();
  v1::Command command;
  command.set_by("token build");
  command.set_reporting_worker_id(worker.id());
  v1::TaskReport& report = *command.mutable_report() = record_of(id, call_named("child"));
  report.set_task_id(id);
  report.set_attempt(task(id).attempt());
  const bool is_plan = GENERATE(false, true);
  if (is_plan) {
    report.mutable_record()->mutable_call()->mutable_plan();
    *command.mutable_child_plan() = create_command(document({{"a"}})).create_plan();
  } else {
    *report.mutable_record()->mutable_call()->mutable_task() = of_type("child");
  }
  const auto child = applied(std::move(command)).journal().entry().child_task_id();

  const v1::CallingWorker caller = task(child).parent().called_by();
  CHECK(caller.worker_id() == worker.id());
  CHECK(caller.worker_name() == worker.spec().name());
  CHECK(caller.identity() == "token build");
  CHECK(task(child).created_by() == "user ops");
  const auto created = std::ranges::find_if(out.events, [is_plan](const v1::Event& event) {
    return is_plan ? event.workflow().name() == "plan.created" : event.task().name() == "task.created";
  });
  REQUIRE(created != out.events.end());
  CHECK(created->by() == "user ops");
  CHECK(created->called_by().SerializeAsString() == caller.SerializeAsString());
  CHECK(out.events.back().task().name() == "task.recorded");
  CHECK_FALSE(out.events.back().has_called_by());
}

}  // namespace hive::core
