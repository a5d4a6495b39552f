#include <catch2/catch.hpp>

#include <numeric>

#include "client/hive.hpp"
#include "client/test_node.hpp"

namespace {

using namespace std::chrono_literals;
using Catch::Contains;

struct two {
  int left;
  int right;
};
struct series {
  std::vector<int> numbers;
  std::optional<unsigned> start;
  std::string unit;
};

constexpr hive::task<int(two)> add{"plan.add", {.retention = 1h}};
constexpr hive::task<two(int)> twice{"plan.twice"};
constexpr hive::task<void()> refuse{"plan.refuse"};
constexpr hive::workflow<std::string(series)> total{"plan.total"};

struct calculator {
  calculator() {
    app.on(add, [](two input) { return input.left + input.right; });
    app.on(twice, [](int number) { return two{number, number}; });
    app.on(refuse, [] { throw hive::failure{"out of paper"}; });
    app.on(total, [](hive::context& ctx, const series& input) {
      ctx.sleep("think", 72h);  // sleep-allowed: the node skips the time
      return std::to_string(std::accumulate(input.numbers.begin(), input.numbers.end(), 0L) + input.start.value_or(0)) +
             input.unit;
    });
  }

  hive::test_node node;
  hive::app app{"plan", node.options()};
};

TEST_CASE_METHOD(calculator, "the steps of a plan get values and earlier results") {
  app.start();
  hive::plan plan{{.name = "sums"}};
  const auto three = plan.add("three", add, 1, 2);
  const auto six = plan.add("it's \"six\"", {.task = {.priority = 1}}, add, three, three);
  const auto twelve = plan.add("twelve", add, plan.add("pair", twice, six));
  const auto seven = plan.add("seven", add, two{3, 4});
  const auto text = plan.add("text", total, std::vector{twelve, seven}, 100, " ${{ unit }}");
  CHECK(app.run(plan, text) == "119 ${{ unit }}");
  const auto submitted = app.submit(plan, six, "once");
  CHECK(app.submit(plan, six, "once").id() == submitted.id());
  CHECK(submitted.result() == 6);
  CHECK(app.handle_of_plan<int>(submitted.id()).result() == 6);
  CHECK_THROWS_WITH(app.handle_of_plan<int>(app.submit(add, {1, 2}).id()).result(), Contains("not 'plan'"));
}

TEST_CASE_METHOD(calculator, "a result that is the next step's whole input may gain a member") {
  struct three {
    int left;
    int right;
    int extra;
  };
  app.replace(hive::task<three(int)>{twice.type}, [](int number) { return three{number, number, 1}; });
  app.start();
  hive::plan plan;
  const auto sum = plan.add("sum", add, plan.add("pair", twice, 4));
  CHECK(app.handle_of_plan<int>(app.submit(plan, sum).id()).result() == 8);
}

TEST_CASE_METHOD(calculator, "a plan fails with the error of its step, and can be canceled") {
  hive::plan plan;
  const auto last = plan.add("last", {.needs = {plan.add("print", refuse)}}, add, 1, 2);
  const auto canceled = app.submit(plan, last);
  canceled.cancel();
  CHECK_THROWS_AS(canceled.result(), hive::failure);
  app.start();
  CHECK_THROWS_WITH(app.run(plan, last), Contains("print") && Contains("out of paper"));
}

TEST_CASE_METHOD(calculator, "a plan refuses misuse, and stays usable") {
  hive::plan plan;
  hive::plan other;
  const auto first = plan.add("first", add, 1, 2);
  const auto foreign = other.add("first", add, 1, 2);
  CHECK_THROWS_WITH(plan.add("first", add, 1, 2), Contains("already has a step named 'first'"));
  CHECK_THROWS_WITH(plan.add("next", add, foreign, 2), Contains("another plan"));
  CHECK_THROWS_WITH(app.submit(plan, foreign), Contains("another plan"));
  CHECK_THROWS_WITH(plan.add("next", {.task = {.max_attempts = 0}}, add, 1, 2), Contains("max_attempts"));
  CHECK_THROWS_WITH(plan.add("next", total, std::vector{1}, -1, ""), Contains("payload.start: must be an integer"));
  CHECK_THROWS_AS(
      plan.add("next", hive::task<void(hive::raw_json)>{"any"}, hive::raw_json{R"({"hive_result_of": "first"})"}),
      hive::bad_value);
  hive::plan moved = std::move(plan);
  CHECK_THROWS_WITH(app.submit(plan, first), Contains("moved from"));  // NOLINT(bugprone-use-after-move)
  app.start();
  CHECK(app.run(moved, moved.add("next", add, first, 1)) == 4);
}

TEST_CASE_METHOD(calculator, "a task cannot wait for a plan that needs its slot") {
  constexpr hive::task<int()> nested{"plan.nested"};
  app.on(nested, [this] {
    hive::plan plan;
    return app.run(plan, plan.add("sum", add, 1, 2));
  });
  app.start();
  CHECK_THROWS_WITH(app.run(nested), Contains("may need the slot"));
}

TEST_CASE("a test node that cannot start says why") {
  CHECK_THROWS_WITH(hive::test_node({.arguments = {"--set", "no.such=1"}}),
                    Contains("its exit status is") && Contains("no.such"));
}

}  // namespace
