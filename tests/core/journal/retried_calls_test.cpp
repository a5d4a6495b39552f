// No retry of a workflow does the work of a child twice.
#include <string>
#include <vector>

#include "tests/core/journal/handles_fixture.hpp"

namespace hive::core {
namespace {

struct retried_calls_fixture : handles_fixture {
  std::uint64_t flow = 0;

  std::uint64_t begin_with_child(bool detaches = false) {
    flow = run();
    const std::uint64_t child = call(flow, of_type("child"), 1, detaches).child_task_id();
    take();
    return child;
  }
  void check_refused(std::uint64_t id, const std::string& why) {
    const v1::Outcome outcome = retry_task(id);
    CHECK(code_of(outcome) == errc::failed_precondition);
    CHECK_THAT(outcome.status().message(), Catch::Contains(why));
  }
  void run_again(std::uint64_t id) {
    REQUIRE(retry_task(id).status().message() == std::string{});
    pass(0);
    take();
    REQUIRE(task(id).state() == v1::TASK_STATE_LEASED);
  }
};

}  // namespace

TEST_CASE_METHOD(retried_calls_fixture, "a workflow takes the result of a child that was retried first") {
  set_batch(GENERATE(1U, 100U));
  const std::uint64_t child = begin_with_child();
  sent(flow, send_report(flow, step_named("id")));
  do_step(flow, "note");
  SECTION("after a failed step") {
    give_up(child, fail_step(child, "pay").number());
    give_up(flow, 3);
  }
  SECTION("after it was withdrawn in a step") {
    sent(child, open_report(child, "pay"));
    withdraw(flow, call_named("child"));
    confirm(child);
    give_up(flow);
  }
  SECTION("after it was canceled with its parent") {
    do_step(child, "pay");
    suspend(flow, {call_named("child")});
    cancel_task(flow);
    pass(0);
    confirm(child);
    pass(0);
    take();
    confirm(flow);
  }
  check_refused(flow, "retry " + to_string(task_id{child}) + " first");
  run_again(child);
  check_refused(flow, "has not ended");
  finish(child, "7");
  run_again(flow);
  CHECK(texts(flow) == entry_texts{"step id=" + id_json(child), "step note=1", "call child=7"});
  CHECK(entries(flow).back().message() == task(child).reason_text());
}

TEST_CASE_METHOD(retried_calls_fixture, "a workflow's retry waits for a child that is still stopping") {
  const std::uint64_t child = begin_with_child();
  give_up(flow);
  pass(0);
  check_refused(flow, "has not ended");
  finish(child, "7");
  run_again(flow);
  CHECK(texts(flow) == entry_texts{"call child=7"});
}

TEST_CASE_METHOD(retried_calls_fixture, "a retried workflow keeps its detached child") {
  const std::uint64_t child = begin_with_child(true);
  suspend(flow, {call_named("child")});
  cancel_task(flow);
  take();
  confirm(flow);
  const bool ends_first = GENERATE(false, true);
  if (ends_first) finish(child, "7");
  run_again(flow);
  if (!ends_first) finish(child, "7");
  CHECK(texts(flow) == entry_texts{"call child=7"});
}

TEST_CASE_METHOD(retried_calls_fixture, "a child that a workflow has replaced cannot be retried") {
  flow = run();
  v1::TaskSpec made = of_type("child");
  const bool is_array = GENERATE(false, true);
  if (is_array) fan_out(made, 1, 0);
  const std::uint64_t child = call(flow, made).child_task_id();
  const std::uint64_t worked = take().at(0).task_id();
  give_up(worked);
  give_up(flow, 1);
  run_again(flow);
  CHECK(texts(flow).empty());
  finish(flow);
  purge_task(flow);
  check_refused(child, "has replaced");
  CHECK(code_of(retry_task(worked)) == errc::failed_precondition);
  CHECK(is_ok(purge_task(child).status()));
}

TEST_CASE_METHOD(retried_calls_fixture,
                 "a workflow's retry does not replace a plan, or an array whose item has begun") {
  flow = run();
  v1::TaskSpec many = of_type("child");
  fan_out(many, 1, 0);
  if (GENERATE(false, true)) {
    call(flow, many);
  } else {
    call_plan(flow, document({{"a"}}));
  }
  const std::uint64_t part = take().at(0).task_id();
  give_up(part, fail_step(part, "pay").number());
  pass(0);
  give_up(flow, 1);
  check_refused(flow, "first, and then this run");
}

TEST_CASE_METHOD(retried_calls_fixture, "a rerun or purge prevents the retry of the other side of a call") {
  const std::uint64_t child = begin_with_child();
  give_up(child);
  give_up(flow, 1);
  SECTION("the child is purged") {
    purge_task(child);
    check_refused(flow, "was purged");
  }
  SECTION("the child is rerun") {
    applied(rerun_command(child, ""));
    check_refused(flow, "was rerun as");
  }
  SECTION("the parent is rerun") {
    applied(rerun_command(flow, "child"));
    check_refused(child, "its parent was rerun as");
  }
}

TEST_CASE_METHOD(retried_calls_fixture, "a child that is retried between two batches stops its parent's retry") {
  flow = run();
  std::vector<std::uint64_t> children;
  for (std::uint32_t count = 1; count <= 3; ++count)
    children.push_back(call(flow, of_type("child"), count).child_task_id());
  take();
  for (const std::uint64_t child : children) give_up(child);
  give_up(flow, 1);
  set_batch(1);
  REQUIRE(is_ok(retry_task(flow).status()));
  run_again(children.back());
  CHECK(task(flow).state() == v1::TASK_STATE_FAILED);
  finish(children.back());
  run_again(flow);
  REQUIRE(entries(flow).size() == 1);
  CHECK(entries(flow).front().child_task_id() == children.back());
}

TEST_CASE_METHOD(retried_calls_fixture, "the retry of a plan ends a workflow again until its child is repaired") {
  set_batch(GENERATE(1U, 100U));
  v1::PlanDocument made = document({{"a"}, {"b", {"a"}}});
  made.mutable_steps(0)->mutable_task()->set_type("function");
  if (GENERATE(false, true)) fan_out(*made.mutable_steps(0)->mutable_task(), 1, 0);
  create(made);
  pass(0);
  flow = take().at(0).task_id();
  const std::uint64_t child = call(flow, of_type("child")).child_task_id();
  take();
  give_up(child, fail_step(child, "pay").number());
  give_up(flow, 1);
  const auto leases_after_retry = [&] {
    pass(0);
    REQUIRE(is_ok(retry().status()));
    pass(0);
    const std::size_t count = take().size();
    pass(0);
    return count + take().size();
  };
  CHECK(leases_after_retry() == 0);
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  CHECK(task(flow).reason() == v1::REASON_HANDLER_ERROR);
  CHECK_THAT(task(flow).reason_text(), Catch::Contains("retry " + to_string(task_id{child}) + " first"));
  run_again(child);
  finish(child, "7");
  CHECK(leases_after_retry() == 1);
  CHECK(texts(flow) == entry_texts{"call child=7"});
}

TEST_CASE_METHOD(retried_calls_fixture, "the retry of a plain task starts a failed child over") {
  use_plain_runs();
  const std::uint64_t parent = run();
  const std::uint64_t child = call(parent, of_type("child")).child_task_id();
  take();
  do_step(child, "pay");
  give_up(child);
  give_up(parent, 1);
  run_again(parent);
  CHECK(texts(parent).empty());
  run_again(child);
}

}  // namespace hive::core
