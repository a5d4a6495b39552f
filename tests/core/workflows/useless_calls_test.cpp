// A signal or move that can have no effect gets a warning, or a refusal if the type's worker declares its workflows.
// At rules level 23, that worker has to ask for the refusal.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/core/workflows/workflow_fixture.hpp"

namespace hive::core {
namespace {

struct useless_call_fixture : workflow_fixture {
  using workflow_fixture::workflow_fixture;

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

TEST_CASE("a signal is useless if all workers of its type say that they read none") {
  const std::uint32_t level = GENERATE(rules_level_min, rules_level_max);
  CAPTURE(level);
  useless_call_fixture on{level};
  const auto plain = on.create_task("plain", on.of_type("plain"));
  v1::Command starting = on.signal_command(0, "stop");
  starting.mutable_signal_task()->set_unique_key("key");
  *starting.mutable_signal_task()->mutable_start() = on.of_type("plain");

  on.register_with({});
  CHECK(on.verdict(on.signal(plain, "stop")) == "ok");
  on.register_with({"declared_workflows", "strict_calls"});
  CHECK(on.verdict(on.signal(plain, "stop")) == "failed_precondition");
  CHECK(on.verdict(on.apply(starting)) == "failed_precondition");
  CHECK(on.verdict(on.signal(on.create_task("flow", on.of_type("flow")), "stop")) == "ok");
  CHECK(on.verdict(on.signal(on.create_task("other", on.of_type("other")), "stop")) == "ok");

  on.register_with({"declared_workflows"});
  const std::string expected = has_feature(level, feature::strict_calls) ? "failed_precondition" : "warning";
  const v1::Outcome sent = on.signal(plain, "stop");
  CHECK(on.verdict(sent) == expected);
  CHECK_THAT(sent.warning() + sent.status().message(), Catch::Contains("\"plain\" is not a workflow"));
  CHECK(on.verdict(on.apply(starting)) == expected);
  CHECK(on.verdict(on.apply(starting)) == expected);
  on.register_with({}, "older");
  CHECK(on.verdict(on.signal(plain, "stop")) == "ok");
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

TEST_CASE("a move to an earlier time is useless for a sleeping run, unless it was postponed") {
  const auto [level, declared, expected] = GENERATE(Catch::Generators::table<std::uint32_t, std::string, std::string>({
      {23, "declared_workflows", "warning"},
      {23, "strict_calls", "failed_precondition"},
      {24, "declared_workflows", "failed_precondition"},
      {24, "output_globs", "warning"},
  }));
  CAPTURE(level, declared);
  useless_call_fixture on{level};
  on.register_with({declared});
  const auto id = on.run(on.of_type("flow"));
  on.open_wait(id, on.sleep_named("trial"), 60'000);
  on.suspend(id, {on.sleep_named("trial")});

  CHECK(on.verdict(on.move_by(id, 0)) == expected);
  CHECK(on.verdict(on.move_by(id, 1'000)) == expected);
  CHECK(on.count_events(id, "task.moved") == 0);
  CHECK(on.verdict(on.move_by(id, 120'000)) == "ok");
  CHECK(on.verdict(on.move_by(id, 0)) == "ok");
  on.pass(60'000);
  CHECK(on.start_all() == task_ids{id});
}

}  // namespace
}  // namespace hive::core
