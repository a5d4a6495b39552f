// A workflow keeps the units of its concurrency limits until it ends or restarts.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/workflows/workflow_fixture.hpp"

namespace hive::core {
namespace {

struct keeping_fixture : workflow_fixture {
  keeping_fixture() { set_limit("account", 1); }

  void set_limit(const std::string& name, std::uint32_t max_running, std::uint32_t total = 0) {
    v1::Command command;
    v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
    limit.set_name(name);
    limit.set_max_running(max_running);
    limit.set_total(total);
    applied(std::move(command));
  }
  static v1::LimitUse use_of(const std::string& name, const std::string& key_name = "ada", std::uint32_t units = 1) {
    v1::LimitUse use;
    use.set_name(name);
    use.set_key(key_name);
    use.set_units(units);
    return use;
  }
  static v1::TaskSpec limited(const std::string& type, const v1::LimitUse& use = use_of("account")) {
    v1::TaskSpec made = of_type(type);
    *made.add_limits() = use;
    return made;
  }
  /// A task that would go first if it had room.
  std::uint64_t add_rival(const v1::LimitUse& use = use_of("account")) {
    v1::TaskSpec made = limited("job", use);
    made.set_priority(5);
    return create_task("rival", made);
  }
  std::uint64_t run_and_suspend(const v1::TaskSpec& made = limited("flow")) {
    const auto id = run(made);
    suspend(id, {signal_named("go")});
    return id;
  }
  [[nodiscard]] v1::LimitKeyView view() const {
    v1::GetLimitRequest request;
    request.set_name("account");
    request.set_key("ada");
    request.set_has_key(true);
    const auto found = get_limit(tables.inner, request);
    REQUIRE(found);
    return found->keys(0);
  }
};

}  // namespace

TEST_CASE_METHOD(keeping_fixture, "a workflow keeps its units between attempts, and does not wait for them") {
  const std::string how = GENERATE("suspension", "retry", "lost worker", "parking", "return", "move");
  const bool is_total = GENERATE(false, true);
  const bool reloads = GENERATE(false, true);
  CAPTURE(how, is_total, reloads);
  if (is_total) set_limit("account", 0, 1);
  const auto id = run(limited("flow"));
  const auto rival = add_rival(use_of("account", is_total ? "bob" : "ada"));
  for (std::uint32_t round = 1; round <= 2; ++round) {
    do_step(id, "step " + std::to_string(round));
    if (how == "suspension" || how == "move") suspend(id, {signal_named("go", round)});
    if (how == "retry") give_up(id, 0, /*is_retryable=*/true);
    if (how == "lost worker") lose_worker();
    if (how == "parking") sent(id, bug());
    if (how == "return") confirm(id);
    if (reloads) reload();
    CHECK(view().used() == 1);
    if (!is_queued(id)) CHECK(start_all().empty());
    signal(id, "go");
    pass(60'000);
    if (how == "move") {
      v1::Command move = move_command(id);
      move.mutable_move_task()->set_queue("queue" + std::to_string(round));
      applied(move);
    }
    if (reloads) reload();
    REQUIRE(start_all() == task_ids{id});
    CHECK(view().used() == 1);
  }
  finish(id);
  CHECK(start_all() == task_ids{rival});
  CHECK(tables.size(table::kept_units) == 0);
}

TEST_CASE_METHOD(keeping_fixture, "a workflow gives up its units when it restarts or ends") {
  const std::string how = GENERATE("restart", "fail", "cancel while suspended", "cancel while queued");
  CAPTURE(how);
  const auto id = run_and_suspend();
  const auto rival = add_rival();
  if (how != "cancel while suspended") signal(id, "go");
  if (how.starts_with("cancel")) {
    cancel_task(id, 0, /*is_immediate=*/true);
  } else {
    REQUIRE(start_all() == task_ids{id});
    how == "restart" ? restart(id) : give_up(id);
  }
  CHECK_FALSE(task(id).has_kept_units());
  CHECK(start_all() == task_ids{rival});
  if (how != "restart") retry_task(id);
  CHECK(start_all().empty());
  finish(rival);
  CHECK(start_all() == task_ids{id});
}

TEST_CASE_METHOD(keeping_fixture, "a plain function, and a workflow that has not started, keep nothing") {
  const bool is_plain = GENERATE(false, true);
  if (is_plain) use_plain_runs();
  const auto id = run(limited("flow"));
  const auto rival = add_rival();
  v1::TaskReport returned;
  returned.mutable_returned()->set_is_untouched(true);
  sent(id, is_plain ? suspension({}) : returned);
  CHECK(start_all() == task_ids{rival});
}

TEST_CASE_METHOD(keeping_fixture, "a workflow does not keep its place in a queue") {
  v1::Command command;
  command.mutable_set_queue()->mutable_queue()->set_name("default");
  command.mutable_set_queue()->mutable_queue()->set_max_running(1);
  applied(command);
  v1::TaskSpec made = limited("flow");
  made.mutable_fairness()->set_key("acme");
  made.mutable_fairness()->set_weight(1);
  const auto id = run_and_suspend(made);
  create_task("blocked", made);
  const auto other = create_task("other", of_type("job"));
  REQUIRE(start_all() == task_ids{other});
  signal(id, "go");
  CHECK(start_all().empty());
  finish(other);
  CHECK(start_all() == task_ids{id});
}

TEST_CASE_METHOD(keeping_fixture, "a workflow with kept units pays a rate for a retry, but not for a waking") {
  v1::Command command;
  v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
  limit.set_name("account");
  limit.set_max_running(1);
  limit.mutable_rate()->set_count(1);
  limit.mutable_rate()->set_per_ms(3'600'000);
  applied(command);
  const auto id = run_and_suspend();
  signal(id, "go");
  REQUIRE(start_all() == task_ids{id});
  give_up(id, 0, /*is_retryable=*/true);
  pass(3'000'000);
  CHECK(start_all().empty());
  CHECK_THAT(explanation(id), Catch::Contains("its rate allows the next start"));
  pass(600'000);
  CHECK(start_all() == task_ids{id});
}

TEST_CASE_METHOD(keeping_fixture, "kept units still count after their limit has changed") {
  set_limit("account", 2);
  const auto first = run_and_suspend();
  const auto second = run_and_suspend();
  const bool is_total = GENERATE(false, true);
  if (GENERATE(false, true)) {
    v1::Command command;
    command.mutable_delete_limit()->set_name("account");
    applied(command);
  }
  set_limit("account", is_total ? 0 : 1, is_total ? 1 : 0);
  const auto rival = add_rival();
  signal(first, "go");
  REQUIRE(start_all() == task_ids{first});
  finish(first);
  CHECK(start_all().empty());
  cancel_task(second, 0, /*is_immediate=*/true);
  CHECK(start_all() == task_ids{rival});
}

TEST_CASE_METHOD(keeping_fixture, "a hold of its key delays a workflow, which keeps its units meanwhile") {
  const auto id = run_and_suspend();
  add_rival();
  v1::Command hold;
  hold.mutable_hold_limit()->set_name("account");
  hold.mutable_hold_limit()->set_key("ada");
  hold.mutable_hold_limit()->set_duration_ms(1000);
  applied(hold);
  signal(id, "go");
  CHECK(start_all().empty());
  pass(1000);
  CHECK(start_all() == task_ids{id});
}

TEST_CASE_METHOD(keeping_fixture, "a waking passes a reservation of its key, and leaves it in place") {
  set_limit("account", 2);
  const auto id = run_and_suspend();
  const auto large = add_rival(use_of("account", "ada", 2));
  pass(10'000);
  create_task("small", limited("flow"));
  REQUIRE(start_all().empty());
  REQUIRE(view().state().reservation().task_id() == large);
  signal(id, "go");
  REQUIRE(start_all() == task_ids{id});
  CHECK(view().state().reservation().task_id() == large);
  finish(id);
  CHECK(start_all() == task_ids{large});
}

TEST_CASE_METHOD(keeping_fixture, "a reservation gives way to the child of a workflow whose units it waits for") {
  set_limit("account", 2);
  set_limit("bank", 1);
  const auto id = run(limited("flow"));
  v1::TaskSpec both = limited("job", use_of("account", "ada", 2));
  *both.add_limits() = use_of("bank");
  create_task("both", both);
  pass(10'000);
  const auto child = call(id, limited("pay", use_of("bank"))).child_task_id();
  suspend(id, {call_named("pay")});
  REQUIRE(start_all().empty());
  REQUIRE_THAT(explanation(child), Catch::Contains("reserved"));
  pass(1000);
  CHECK(start_all() == task_ids{child});
}

TEST_CASE_METHOD(keeping_fixture, "steps and items that keep units also keep their places, and take turns") {
  const std::string kind = GENERATE("steps", "items", "items with their own keys");
  const bool does_plan_hold = GENERATE(false, true);
  const std::uint32_t max_parallel = GENERATE(0U, 1U);
  CAPTURE(kind, does_plan_hold, max_parallel);
  v1::PlanDocument made = kind == "steps" ? document({{"a"}, {"b"}}) : document({{"a"}});
  made.set_max_parallel(max_parallel);
  if (does_plan_hold) *made.add_limits() = use_of("account");
  for (v1::PlanStepSpec& one : *made.mutable_steps()) {
    one.set_has_templates(kind.ends_with("keys"));
    if (kind != "steps") fan_out(*one.mutable_task(), 2, 0);
    *one.mutable_task()->add_limits() =
        use_of("account", kind.ends_with("keys") ? "${{ item > 0 ? 'ada' : '' }}" : "ada");
  }
  create(made);
  for (int turn = 0; turn < 2; ++turn) {
    const task_ids started = start_all();
    REQUIRE(started.size() == 1);
    suspend(started[0], {signal_named("go")});
    if (turn == 1) reload();
    CHECK(start_all().empty());
    CHECK(view().used() == 1);
    signal(started[0], "go");
    REQUIRE(start_all() == started);
    finish(started[0]);
  }
  tick_all();
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(view().used() == 0);
}

TEST_CASE_METHOD(keeping_fixture, "a step gives up its units between its rounds") {
  v1::PlanDocument made = document({{"a"}});
  *made.mutable_steps(0)->mutable_task()->add_limits() = use_of("account");
  made.mutable_steps(0)->mutable_repeat()->set_until("false");
  made.mutable_steps(0)->mutable_repeat()->set_max_rounds(5);
  made.mutable_steps(0)->mutable_repeat()->set_every_ms(1000);
  create(made);
  const auto id = start_all().at(0);
  const auto rival = add_rival();
  if (GENERATE(false, true)) {
    suspend(id, {});
    REQUIRE(start_all() == task_ids{id});
  }
  finish(id);
  CHECK(start_all() == task_ids{rival});
}

TEST_CASE_METHOD(keeping_fixture, "a call fails if its child needs a key that an ancestor keeps") {
  set_limit("account", 10);
  const auto id = run(limited("flow"));
  auto caller = id;
  if (GENERATE(false, true)) {
    caller = call(id, of_type("function")).child_task_id();
    suspend(id, {call_named("function")});
    start_all();
  }
  const std::string kind = GENERATE("task", "array", "plan", "step", "step with an expression");
  CAPTURE(kind);
  v1::TaskSpec child = limited("pay");
  if (kind == "array") fan_out(child, 2, 0);
  v1::PlanDocument made = document({{"a"}});
  *(kind == "plan" ? made.add_limits() : made.mutable_steps(0)->mutable_task()->add_limits()) =
      use_of("account", kind.ends_with("expression") ? "${{ 'a' + 'da' }}" : "ada");
  made.mutable_steps(0)->set_has_templates(kind.ends_with("expression"));
  const v1::JournalEntry entry = kind == "task" || kind == "array" ? call(caller, child) : call_plan(caller, made);
  tick_all();
  CHECK(entries(caller).back().outcome() == v1::JournalEntry::OUTCOME_FAILED);
  const std::string message =
      entry.child_task_id() == 0 ? entry.message() : task(entry.child_task_id() + 1).reason_text();
  CHECK_THAT(message, Catch::Contains("needs a unit of limit \"account\", key \"ada\", which workflow " +
                                      to_string(task_id{id}) + " keeps"));
}

TEST_CASE_METHOD(keeping_fixture, "an item of a called plan fails if its key turns out to be kept") {
  const auto id = run(limited("flow", use_of("account", "2")));
  v1::PlanDocument made = document({{"a"}, {"b", {"a"}}});
  fan_out(*made.mutable_steps(1)->mutable_task(), 2, 0);
  *made.mutable_steps(1)->mutable_task()->add_limits() = use_of("account", "${{ item }}");
  made.mutable_steps(1)->set_has_templates(true);
  const auto child = call_plan(id, made).child_task_id();
  suspend(id, {call_named("plan")});
  pass(1);
  finish(start_all().at(0));
  tick_all();
  CHECK_THAT(task(task(child + 2).array_id() + 1).reason_text(), Catch::Contains("could deadlock"));
}

TEST_CASE_METHOD(keeping_fixture, "a child may use other keys and rates, and a detached child any key") {
  const auto id = run(limited("flow"));
  CHECK(call(id, limited("pay", use_of("account", "bob"))).child_task_id() != 0);
  CHECK(call(id, limited("pay"), 2, /*detaches=*/true).child_task_id() != 0);
  const auto detached = call(id, of_type("plain"), 1, /*detaches=*/true).child_task_id();
  const auto plain = run(limited("plain", use_of("account", "eve")));
  CHECK(call(detached, limited("pay")).child_task_id() != 0);
  CHECK(call(plain, limited("pay", use_of("account", "eve"))).child_task_id() != 0);

  const auto unbounded = run(limited("flow", use_of("mail")));
  CHECK(call(unbounded, limited("pay", use_of("mail"))).child_task_id() != 0);

  set_limit("account", 1, 1);
  CHECK_THAT(call(id, limited("pay", use_of("account", "bob")), 3).message(), Catch::Contains("as a whole"));
}

TEST_CASE_METHOD(keeping_fixture, "explain and the limit name the workflow that keeps a key") {
  const std::int64_t since = now;
  const auto id = run_and_suspend();
  pass(1000);
  signal(id, "go");
  start_all();
  suspend(id, {});
  const auto rival = add_rival();
  CHECK_THAT(explanation(rival), Catch::Contains("Workflow " + to_string(task_id{id}) + " has kept it since"));
  CHECK_THAT(explanation(id), Catch::Contains("It keeps 1 unit of limit \"account\", key \"ada\"") &&
                                  !Catch::Contains("Waiting for limit"));
  const v1::LimitKeyView key_view = view();
  REQUIRE(key_view.holders_size() == 1);
  CHECK(key_view.holders(0).task_id() == id);
  CHECK(key_view.holders(0).is_kept());
  CHECK(key_view.holders(0).since_unix_ms() == since);
  CHECK(key_view.waiting() == 1);
}

}  // namespace hive::core
