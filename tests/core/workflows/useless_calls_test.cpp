// A signal or move that can have no effect gets a warning, or a refusal if the type's worker asks for that.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/core/workflows/workflow_fixture.hpp"

namespace hive::core {
namespace {

struct useless_call_fixture : workflow_fixture {
  void register_with(const std::vector<std::string>& features, const std::string& name = "w") {
    v1::Command command;
    v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
    spec.set_name(name);
    spec.set_slots(10);
    spec.set_journal_level(persistent_journal_level);
    spec.add_task_types("flow");
    spec.add_task_types("plain");
    test::add_workflow(spec, "flow");
    spec.mutable_features()->Assign(features.begin(), features.end());
    worker = applied(std::move(command)).worker();
  }
  v1::Outcome move_by(std::uint64_t id, std::int64_t delay_ms) {
    v1::Command command = move_command(id);
    command.mutable_move_task()->set_delay_ms(delay_ms);
    return apply(std::move(command));
  }
  static std::string verdict(const v1::Outcome& outcome) {
    if (!is_ok(outcome.status())) return hive::to_string(code_of(outcome));
    return outcome.warning().empty() ? "ok" : "warning";
  }
};

TEST_CASE_METHOD(useless_call_fixture, "a signal is useless if all workers of its type say that they read none") {
  const auto plain = create_task("plain", of_type("plain"));
  v1::Command starting = signal_command(0, "stop");
  starting.mutable_signal_task()->set_unique_key("key");
  *starting.mutable_signal_task()->mutable_start() = of_type("plain");
  register_with({});
  CHECK(verdict(signal(plain, "stop")) == "ok");
  register_with({"declared_workflows", "strict_calls"});
  CHECK(verdict(signal(plain, "stop")) == "failed_precondition");
  CHECK(verdict(apply(starting)) == "failed_precondition");
  CHECK(verdict(signal(create_task("flow", of_type("flow")), "stop")) == "ok");
  CHECK(verdict(signal(create_task("other", of_type("other")), "stop")) == "ok");
  register_with({"declared_workflows"});
  CHECK_THAT(signal(plain, "stop").warning(), Catch::Contains("\"plain\" is not a workflow"));
  CHECK(verdict(apply(starting)) == "warning");
  CHECK(verdict(apply(starting)) == "warning");
  register_with({}, "older");
  CHECK(verdict(signal(plain, "stop")) == "ok");
}

TEST_CASE_METHOD(useless_call_fixture, "the log names a useless signal that was sent while no worker was live") {
  const auto plain = create_task("plain", of_type("plain"));
  CHECK(verdict(signal(plain, "stop")) == "ok");
  register_with({"declared_workflows"});
  REQUIRE(start_all() == task_ids{plain});
  finish(plain);
  v1::GetTaskLogsRequest request;
  request.set_task_id(plain);
  CHECK_THAT(get_task_logs(tables.inner, request)->chunks().at(0).data(), Catch::Contains("is not a workflow"));
}

TEST_CASE_METHOD(useless_call_fixture,
                 "a move to an earlier time is useless for a sleeping run, unless it was postponed") {
  const bool is_strict = GENERATE(false, true);
  register_with({is_strict ? "strict_calls" : "declared_workflows"});
  const auto id = run(of_type("flow"));
  open_wait(id, sleep_named("trial"), 60'000);
  suspend(id, {sleep_named("trial")});
  CHECK(verdict(move_by(id, 0)) == (is_strict ? "failed_precondition" : "warning"));
  CHECK(verdict(move_by(id, 1'000)) == (is_strict ? "failed_precondition" : "warning"));
  CHECK(count_events(id, "task.moved") == 0);
  CHECK(verdict(move_by(id, 120'000)) == "ok");
  CHECK(verdict(move_by(id, 0)) == "ok");
  pass(60'000);
  CHECK(start_all() == task_ids{id});
}

}  // namespace
}  // namespace hive::core
