#include <algorithm>
#include <cstdio>
#include <set>
#include <string>
#include <vector>

#include "core/queries/queries.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct cost {
  std::uint64_t reads = 0;
  std::uint64_t writes = 0;
  std::uint64_t bytes = 0;
};

cost taken(plan_fixture& on) { return {on.tables.reads, on.tables.writes, on.tables.bytes}; }

cost most(const cost& left, const cost& right) {
  return {std::max(left.reads, right.reads), std::max(left.writes, right.writes), std::max(left.bytes, right.bytes)};
}

void show(const char* what, int size, const cost& of) {
  std::printf("%-28s %7d steps: %6llu reads %6llu writes %8llu bytes written\n", what, size,
              static_cast<unsigned long long>(of.reads), static_cast<unsigned long long>(of.writes),
              static_cast<unsigned long long>(of.bytes));
}

/// Completes all leased steps, `step` being their common kind; the dearest completion.
cost complete_all(plan_fixture& on, const std::vector<std::string>& names) {
  cost dearest;
  for (const auto& name : names) {
    on.tables.reset();
    on.complete(name);
    dearest = most(dearest, taken(on));
  }
  return dearest;
}

/// How many different steps the pages of a step's inputs name.
std::size_t inputs_of(plan_fixture& on, const std::string& name) {
  v1::GetStepInputsRequest request;
  request.set_task_id(on.ids.at(name));
  request.set_attempt(1);
  request.set_limit(10'000);
  std::set<std::string> names;
  do {
    const auto page = get_step_inputs(on.tables, request);
    REQUIRE(page);
    for (const auto& input : page->inputs()) {
      CHECK(input.result().payload() == "1");
      names.insert(input.step_name());
    }
    request.set_first(page->next());
  } while (request.first() != 0);
  return names.size();
}

}  // namespace

TEST_CASE("a completion in a fork and join costs the same at every width") {
  std::vector<cost> dearest;
  for (const int width : {100, 10'000, 100'000}) {
    core_limits limits;
    plan_fixture on(limits);
    on.is_checking = false;
    on.create(plan_fixture::document(plan_fixture::fork_join(width)));
    on.tick_all();
    REQUIRE(on.lease() == std::vector<std::string>{"fork"});
    on.tables.reset();
    on.complete("fork");
    const cost fork = taken(on);
    show("fork, in its command", width, fork);
    // At most release_steps_max dependents in one command, each a bounded number of rows.
    CHECK(fork.writes <=
          8ULL * std::min<std::uint64_t>(static_cast<std::uint64_t>(width), limits.release_steps_max) + 20);
    on.tick_all();
    cost middle;
    int completed = 0;
    for (auto names = on.lease(); names != std::vector<std::string>{"join"}; names = on.lease()) {
      REQUIRE(!names.empty());
      completed += static_cast<int>(names.size());
      middle = most(middle, complete_all(on, names));
    }
    CHECK(completed == width);
    show("one of the parallel steps", width, middle);
    dearest.push_back(middle);
    CHECK(on.assignments["join"].inputs_size() == std::min(width, 10'000));
    CHECK(on.assignments["join"].inputs_omitted() == static_cast<std::uint32_t>(std::max(0, width - 10'000)));
    CHECK(inputs_of(on, "join") == static_cast<std::size_t>(width));
    on.tables.reset();
    on.complete("join");
    show("join", width, taken(on));
    CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
    if (width == 100) on.expect_consistent();
  }
  for (const cost& each : dearest) {
    CHECK(each.reads == dearest.front().reads);
    CHECK(each.writes == dearest.front().writes);
    CHECK(each.bytes <= dearest.front().bytes + 64);  // longer numbers in the records
  }
}

TEST_CASE("a completion in a chain costs the same at every length") {
  std::vector<cost> dearest;
  for (const int length : {100, 1'000, 10'000, 100'000}) {
    plan_fixture on;
    on.is_checking = false;
    on.create(plan_fixture::document(plan_fixture::chain(length)));
    on.tick_all();
    cost middle;
    for (int i = 0; i < length; ++i) {
      const auto names = on.lease();
      REQUIRE(names.size() == 1);
      const cost each = complete_all(on, names);
      if (i + 1 < length) middle = most(middle, each);  // the last one ends the plan as well
    }
    CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
    show("one step of a chain", length, middle);
    dearest.push_back(middle);
    if (length == 1'000) on.expect_consistent();
  }
  for (const cost& each : dearest) {
    CHECK(each.reads == dearest.front().reads);
    CHECK(each.writes == dearest.front().writes);
    CHECK(each.bytes <= dearest.front().bytes + 64);
  }
}

TEST_CASE("no command walks a whole plan") {
  core_limits limits;
  plan_fixture on(limits);
  on.is_checking = false;
  constexpr int width = 20'000;
  on.create(plan_fixture::document(plan_fixture::fork_join(width)));
  cost dearest;
  const auto ticks = [&] {
    while (on.rules.next_due_unix_ms(on.tables) <= on.now) {
      on.tables.reset();
      on.tick();
      dearest = most(dearest, taken(on));
    }
  };
  const auto timed = [&](const auto& command) {
    on.tables.reset();
    command();
    dearest = most(dearest, taken(on));
    ticks();
  };
  ticks();
  on.lease();
  timed([&] { on.complete("fork"); });
  timed([&] { on.pause(); });
  timed([&] { on.lease(100); });
  timed([&] { on.resume(); });
  timed([&] { on.cancel(); });
  CHECK(on.plan_state() == v1::PLAN_STATE_CANCELED);
  timed([&] { on.retry(); });
  timed([&] { on.cancel(); });
  timed([&] { on.purge(); });
  CHECK(on.tables.size(table::plan_edge) == 0);
  show("dearest command or tick", width, dearest);
  CHECK(dearest.writes < 10ULL * limits.sweep_steps_max);
}

TEST_CASE("the status of a plan counts its steps without reading all that are blocked") {
  constexpr int length = 6'000;
  const int width = GENERATE(3, 600);
  plan_fixture on;
  on.is_checking = false;
  on.create(plan_fixture::document({{"of another plan"}}));
  std::vector<plan_fixture::step> steps = plan_fixture::chain(length);
  for (int i = 0; i < width; ++i) steps.push_back({"free" + std::to_string(i)});
  v1::PlanDocument document = plan_fixture::document(steps);
  v1::FanOut& items = *document.mutable_steps(length)->mutable_task()->mutable_fan_out();
  items.set_range_first(1);
  items.set_range_last(5);
  document.mutable_steps(length + 1)->mutable_task()->set_delay_ms(60'000);
  on.create(document);
  while (on.rules.next_due_unix_ms(on.tables) <= on.now) on.tick();
  REQUIRE(on.lease(3) == std::vector<std::string>{"of another plan", "s0", "free0[0]"});
  on.complete("s0");
  on.rules.flush(on.tables);

  std::vector<std::uint32_t> expected(v1::TaskState_ARRAYSIZE);
  for (const plan_fixture::step& step : steps) ++expected[static_cast<std::size_t>(on.status(step.name).state())];
  REQUIRE(expected[v1::TASK_STATE_BLOCKED] == length - 2);
  v1::GetPlanStatusRequest request;
  request.set_plan_id(on.plan);
  on.tables.reset();
  const auto found = get_plan_status(on.tables, request);
  const auto& counts = found->plan().steps_by_state();
  CHECK(std::vector<std::uint32_t>(counts.begin(), counts.end()) == expected);
  CHECK(on.tables.reads < 300 + 4 * static_cast<std::uint64_t>(width));
}
