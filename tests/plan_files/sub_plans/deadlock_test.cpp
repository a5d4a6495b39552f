// Durable functions in plans must not come to wait for themselves through the cache or a limit.
#include <string>
#include <utility>

#include "tests/plan_files/sub_plans/nested_plans.hpp"

namespace hive::core {
namespace {

struct function_plans : nested_plans {
  void suspend_for(const std::string& path, v1::JournalKey::Kind kind) {
    v1::TaskReport said = report(path);
    *said.mutable_suspended()->add_awaited() = first_key(kind);
    say(said);
  }
  std::uint64_t call(const std::string& path, const v1::TaskSpec& child) {
    v1::TaskReport said = report(path);
    *said.mutable_record()->mutable_key() = first_key(v1::JournalKey::KIND_CALL);
    *said.mutable_record()->mutable_call()->mutable_task() = child;
    return say(said).journal().entry().child_task_id();
  }
  static v1::JournalKey first_key(v1::JournalKey::Kind kind) {
    v1::JournalKey made;
    made.set_kind(kind);
    made.set_name("go");
    made.set_count(1);
    return made;
  }
  static v1::TaskSpec task_with_units(std::uint32_t units) {
    v1::TaskSpec made;
    made.set_type("t");
    v1::LimitUse& use = *made.add_limits();
    use.set_name("db");
    use.set_units(units);
    return made;
  }
  std::uint64_t create_with_units(std::uint32_t units) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = task_with_units(units);
    return applied(std::move(command)).id();
  }
  void set_db_limit(std::uint32_t max_running) {
    v1::Command command;
    command.mutable_set_limit()->mutable_limit()->set_name("db");
    command.mutable_set_limit()->mutable_limit()->set_max_running(max_running);
    applied(std::move(command));
  }
};

}  // namespace

TEST_CASE_METHOD(function_plans,
                 "an item that waits for the cache does not keep the function with its key from continuing") {
  submit(GENERATE("steps: [{name: each, foreach: [1, 1], type: t, cache: true, max_parallel: 1}]",
                  "{max_parallel: 1, steps: [{name: each, foreach: [1, 1], type: t, cache: true}]}"));
  REQUIRE(take() == step_paths{"each[0]"});
  suspend_for("each[0]", v1::JournalKey::KIND_SIGNAL);
  tick_all();
  REQUIRE(at("each[1]").reason() == v1::REASON_SAME_KEY_RUNNING);
  signal(id_of("each[0]"), "go", "1");
  CHECK(take().empty());
  CHECK(run() == step_paths{"each[0]", "each[1]"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(function_plans,
                 "a reservation gives way to a call that the holder of its limit waits for, and to no other") {
  set_db_limit(2);
  submit("{limits: [db], steps: [{name: caller, type: t}]}");
  REQUIRE(take() == step_paths{"caller"});
  const std::uint64_t large = create_with_units(2);
  advance(10'000);
  const bool is_called = GENERATE(true, false);
  const std::uint64_t small = is_called ? call("caller", task_with_units(1)) : create_with_units(1);
  if (is_called) suspend_for("caller", v1::JournalKey::KIND_CALL);
  CHECK(lease().empty());
  CHECK(explain(small).find("reserved for task " + to_string(task_id{large})) != std::string::npos);
  advance(1'000);
  lease();
  CHECK(task(small).state() == (is_called ? v1::TASK_STATE_LEASED : v1::TASK_STATE_QUEUED));
  CHECK(task(large).state() == v1::TASK_STATE_QUEUED);
}

TEST_CASE_METHOD(function_plans, "explain says when a call waits for a limit that its own ancestor holds") {
  set_db_limit(1);
  submit("{limits: [db], steps: [{name: caller, type: t}]}");
  REQUIRE(take() == step_paths{"caller"});
  const std::string note = "The holder " + to_string(task_id{plan}) + " is an ancestor of this task";
  CHECK(explain(call("caller", task_with_units(1))).find(note) != std::string::npos);
  CHECK(explain(create_with_units(1)).find("ancestor") == std::string::npos);
}

TEST_CASE_METHOD(function_plans,
                 "explain says when a step waits for a total that the sub-plans above it have used up") {
  v1::Command command;
  v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
  limit.set_name("db");
  limit.set_max_running(1);
  limit.set_total(2);
  applied(std::move(command));
  submit(R"(
steps:
  - name: each
    foreach: [a, b]
    limits: [{name: db, key: "${{ item }}"}]
    plan: {steps: [{name: inner, type: t, limits: ["db:z"]}]}
)");
  REQUIRE(take().empty());
  const std::string note = "The holder " + to_string(task_id{child_of("each[0]")}) + " is an ancestor of this task";
  CHECK(explain(id_of("each[0]/inner")).find(note) != std::string::npos);
}

}  // namespace hive::core
