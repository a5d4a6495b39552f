// One plan or function cannot take the signature table from other clients.
#include <catch2/catch.hpp>
#include <string>

#include "core/records/signature_charges.hpp"
#include "tests/core/journal/journal_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

constexpr std::int64_t budget = 200;

/// What differs between the items of an array.
enum class varied : std::uint8_t { label, type, queue };

struct budget_fixture : journal_fixture {
  budget_fixture() {
    core_limits limits;
    limits.signatures_max = budget;
    v1::Command command;
    *command.mutable_set_limits() = set_limits(limits);
    applied(std::move(command));
    is_checking = false;
  }

  /// Gives the step `count` items that each have requirements of their own, which start with `prefix`.
  static void vary(v1::PlanStepSpec& step, const std::string& prefix, std::int64_t count, varied what = varied::label) {
    v1::TaskSpec& task = *step.mutable_task();
    fan_out(task, count, 0);
    const std::string value = prefix + "-${{ item }}";
    step.set_has_templates(true);
    if (what == varied::type) step.mutable_placement()->set_type(value);
    if (what == varied::queue) step.mutable_placement()->set_queue(value);
    v1::Label& host = *task.add_worker_selector();  // the fixture's worker has no labels
    host.set_key("host");
    host.set_value(what == varied::label ? value : "any");
  }
  std::uint64_t submit_varied(const std::string& prefix, std::int64_t count, varied what = varied::label) {
    v1::PlanDocument made = document({{"each"}});
    vary(*made.mutable_steps(0), prefix, count, what);
    create(made);
    tick_all();
    return plan;
  }
  /// A plan whose step `first` comes before a sub-plan and an array, which both need new signatures.
  void submit_bystander() {
    v1::PlanDocument made = document({{"first"}, {"nested", {"first"}}, {"each", {"first"}}});
    made.mutable_steps(1)->clear_task();
    v1::PlanDocument& inner = *made.mutable_steps(1)->mutable_sub_plan()->mutable_document() = document({{"inner"}});
    inner.mutable_steps(0)->mutable_task()->set_type("inner");
    fan_out(*made.mutable_steps(2)->mutable_task(), 1, 0);
    made.mutable_steps(2)->mutable_placement()->set_type("item-${{ item }}");
    create(made);
    REQUIRE(lease() == step_names{"first"});
  }
  /// Completes all that the worker can take.
  void work() {
    for (tick_all(); !lease().empty(); tick_all()) {
      for (const auto& made : std::vector{out.assignments}) finish(made.message.task_id());
    }
  }
  /// The error of the item that made the array `each` fail.
  [[nodiscard]] std::string item_failure() const {
    std::uint64_t item = status("each").array_id();
    while (task(item).state() != v1::TASK_STATE_FAILED) ++item;
    return task(item).reason_text();
  }
  v1::Outcome try_create(const std::string& type) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = of_type(type);
    return apply(std::move(command));
  }
  std::uint64_t counter(std::string_view name) {
    rules.flush(tables);
    const auto row = tables.get(table::counter, name);
    return row ? read_u64(*row, 0) : 0;
  }
  void restart() {
    expect_consistent();
    REQUIRE(rules.load(tables));
  }
};

}  // namespace

TEST_CASE_METHOD(budget_fixture, "an array with too many different requirements fails alone") {
  submit_bystander();
  const std::uint64_t bystander = plan;
  const std::uint64_t first = ids.at("first");
  const std::uint64_t greedy = submit_varied("a", 2 * budget, GENERATE(varied::label, varied::type, varied::queue));
  CHECK(task(greedy).state() == v1::TASK_STATE_FAILED);
  CHECK(tables.size(table::signature) < budget + 10);
  CHECK_THAT(item_failure(), Catch::Contains("one plan or function can use at most 200 different"));
  restart();

  CHECK(code_of(try_create("new")) == errc::none);
  finish(first);
  work();
  CHECK(task(bystander).state() == v1::TASK_STATE_COMPLETED);
  CHECK(counter(charged_owners_counter) == 0);
  expect_consistent();
}

TEST_CASE_METHOD(budget_fixture, "plans that each use nearly all of their budget run side by side") {
  for (const char* prefix : {"a", "b", "c"}) {
    submit_varied(prefix, budget - 5);
    CHECK(plan_state() == v1::PLAN_STATE_RUNNING);
    restart();
  }
  CHECK(tables.size(table::signature) > 3 * (budget - 5));
  CHECK(rules.startable() == 3 * (budget - 5));
  CHECK(code_of(try_create("new")) == errc::none);
}

TEST_CASE_METHOD(budget_fixture, "the sub-plans of one plan share its budget") {
  v1::PlanDocument made = document({{"a"}, {"b"}, {"c"}});
  for (v1::PlanStepSpec& step : *made.mutable_steps()) {
    step.clear_task();
    v1::PlanDocument& inner = *step.mutable_sub_plan()->mutable_document() = document({{"each"}});
    vary(*inner.mutable_steps(0), step.name(), budget - 50);
  }
  create(made);
  tick_all();
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  CHECK(tables.size(table::signature) == budget);
  expect_consistent();
}

TEST_CASE_METHOD(budget_fixture, "the calls of one function share its budget") {
  const std::uint64_t greedy = run();
  const std::uint64_t other = run();
  for (int i = 1; i < budget; ++i) REQUIRE(call(greedy, of_type("child-" + std::to_string(i))).child_task_id() != 0);
  CHECK(call(greedy, of_type("one more")).outcome() == v1::JournalEntry::OUTCOME_FAILED);
  CHECK(call(other, of_type("one more")).child_task_id() != 0);
  expect_consistent();
}

TEST_CASE_METHOD(budget_fixture, "single tasks count until they finish, and never stop an accepted plan") {
  submit_bystander();
  std::uint64_t last = 0;
  for (int i = 1; i < budget; ++i) last = create_task("single", of_type("single-" + std::to_string(i)));
  const v1::Outcome refused = try_create("new");
  CHECK(code_of(refused) == errc::resource_exhausted);
  CHECK_THAT(refused.status().message(), Catch::Contains("retry when some have finished"));

  SECTION("a finished task makes room, and its retry needs none") {
    cancel_task(last);
    CHECK(code_of(try_create("new")) == errc::none);
    CHECK(code_of(retry_task(last)) == errc::none);
  }
  SECTION("the plan goes on") {
    complete("first");
    work();
    CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  }
  expect_consistent();
}

TEST_CASE_METHOD(budget_fixture, "the table is bounded, and its last third is kept for small users") {
  const std::uint64_t function = run();
  const std::uint64_t oldest = submit_varied("oldest", budget + 1);
  for (int i = 0; i < 12; ++i) submit_varied("p" + std::to_string(i), budget + 1);
  CHECK(tables.size(table::signature) < 10 * budget + 10);
  CHECK_THAT(item_failure(), Catch::Contains("can add only 2; purge finished tasks or plans"));
  CHECK(call(function, of_type("child")).child_task_id() != 0);

  for (int i = 0; tables.size(table::signature) < 15 * budget; ++i)
    cancel_task(create_task("single", of_type("single-" + std::to_string(i))));
  CHECK_THAT(try_create("new").status().message(), Catch::Contains("have 3000 different"));
  REQUIRE(code_of(purge_task(oldest)) == errc::none);
  tick_all();
  CHECK(code_of(try_create("new")) == errc::none);
  CHECK(tables.size(table::signature) == 15 * budget);
  expect_consistent();
}

TEST_CASE_METHOD(budget_fixture, "a plan that is retried has a new budget") {
  submit_varied("a", budget + 50);
  REQUIRE(plan_state() == v1::PLAN_STATE_FAILED);
  REQUIRE(code_of(retry()) == errc::none);
  tick_all();
  CHECK(plan_state() == v1::PLAN_STATE_RUNNING);
  CHECK(rules.startable() == budget + 50);
  expect_consistent();
}

TEST_CASE_METHOD(budget_fixture, "the parts of an upload share one budget, which its drop releases") {
  v1::PlanDocument made = document(chain(budget + 1));
  for (v1::PlanStepSpec& step : *made.mutable_steps()) step.mutable_task()->set_type(step.name());
  const v1::Command upload = create_command(made);
  const std::uint64_t id = begin(upload).id();
  REQUIRE(code_of(append(upload, id, 0, budget)) == errc::none);
  CHECK(append(upload, id, budget, 1).status().field() == "steps[" + std::to_string(budget) + "].task");
  CHECK(counter(signature_charge_counter(id)) == budget);
  restart();
  drop(id);
  tick_all();
  CHECK(counter(charged_owners_counter) == 0);
  expect_consistent();
}

TEST_CASE_METHOD(budget_fixture, "the checker finds a charge without an owner") {
  tables.put(table::counter, signature_charge_counter(77), key{}.u64(1));
  CHECK(check(tables.inner).violations_size() == 1);
}
