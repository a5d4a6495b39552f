// Steps and items as columns, for whoever draws very many.
#include "core/views/step_columns.hpp"

#include <catch2/catch.hpp>

#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/plans/plan_scenario.hpp"

using namespace hive;
using namespace hive::core;

namespace {

v1::GetPlanStatusResponse asked(const machine_fixture& hive, std::uint64_t plan, std::uint32_t offset,
                                std::uint32_t limit) {
  v1::GetPlanStatusRequest request;
  request.set_plan_id(plan);
  request.set_with_columns(true);
  request.set_with_graph(true);
  request.set_steps_offset(offset);
  request.set_steps_limit(limit);
  auto answer = get_plan_status(hive.tables, request);
  REQUIRE(answer);
  return *std::move(answer);
}

}  // namespace

TEST_CASE("columns tell of each step what the views of steps tell, whatever the pages") {
  machine_fixture hive;
  const auto plan = create_plan(hive, {{"fetch", {}}, {"left", {0}}, {"right", {0}}, {"join", {1, 2}}}).id;
  const auto worker = hive.registered();
  hive.now += 250;
  const auto fetch = hive.leased(worker).front();
  hive.start(worker, fetch);
  hive.now += 750;
  hive.complete(worker, fetch);
  const auto limit = GENERATE(1U, 3U, 4U, 20'000U);
  std::string states;
  std::vector<std::string> names;
  std::vector<std::uint32_t> needs;
  std::uint32_t offset = 0;
  do {
    const auto page = asked(hive, plan, offset, limit);
    CHECK(page.has_plan() == (offset == 0));
    const v1::StepColumns& columns = page.columns();
    states += columns.states();
    names.insert(names.end(), columns.names().begin(), columns.names().end());
    needs.insert(needs.end(), columns.needs().begin(), columns.needs().end());
    REQUIRE(columns.started_size() == static_cast<int>(columns.states().size()));
    if (offset == 0) {
      CHECK(columns.started(0) == 251);  // ms since its creation, plus 1
      CHECK(columns.finished(0) == 1'001);
      CHECK(columns.worker_ids(static_cast<int>(columns.workers(0)) - 1) == worker.id());
    }
    offset = page.next_steps_offset();
  } while (offset != 0);
  CHECK(states == "6332");  // completed, queued, queued, blocked
  CHECK(names == std::vector<std::string>{"fetch", "left", "right", "join"});
  CHECK(needs == std::vector<std::uint32_t>{0, 0, 1, 2});
}

TEST_CASE("what is no plan, and too long a page, is refused") {
  machine_fixture hive;
  v1::GetPlanStatusRequest request;
  request.set_plan_id(hive.created());
  request.set_with_columns(true);
  CHECK(get_plan_status(hive.tables, request).failure().code == errc::not_found);
  request.set_steps_limit(20'001);
  CHECK(get_plan_status(hive.tables, request).failure().field == "steps_limit");
}

TEST_CASE("the items of an array are a digit each") {
  machine_fixture hive;
  auto spec = machine_fixture::spec();
  spec.mutable_fan_out()->set_range_first(1);
  spec.mutable_fan_out()->set_range_last(5);
  const auto array = hive.created(spec);
  const auto worker = hive.registered();
  const auto items = hive.leased(worker, 2);
  REQUIRE(items.size() == 2);
  hive.start(worker, items[1]);
  hive.complete(worker, items[0]);
  CHECK(views::read_item_states(hive.tables, hive.status(array)) == "65000");
  CHECK(views::read_item_states(hive.tables, hive.status(items[0])).empty());
}

TEST_CASE("columns count the items of an array, and on request list those that workers took, up to a limit") {
  machine_fixture hive;
  v1::Command command;
  auto& body = *command.mutable_create_plan();
  body.mutable_begin()->mutable_document()->set_name("demo");
  body.mutable_begin()->set_step_count(1);
  auto& step = *body.add_steps();
  step.mutable_step()->set_name("each");
  *step.mutable_task() = machine_fixture::spec();
  step.mutable_task()->mutable_fan_out()->set_range_first(1);
  step.mutable_task()->mutable_fan_out()->set_range_last(5);
  const auto created = hive.apply(command);
  REQUIRE(is_ok(created.status()));
  const auto worker = hive.registered();
  const auto items = hive.leased(worker, 2);
  REQUIRE(items.size() == 2);
  hive.now += 250;
  hive.start(worker, items[1]);

  const auto counted = asked(hive, created.id(), 0, 10);
  REQUIRE(counted.columns().arrays_size() == 1);
  CHECK(counted.columns().arrays(0).items().total() == 5);
  CHECK(counted.columns().arrays(0).first_item_task_id() == items[0]);
  CHECK(counted.columns().arrays(0).indices().empty());
  CHECK_FALSE(counted.columns().are_items_omitted());

  v1::GetPlanStatusRequest request;
  request.set_with_items(true);
  v1::StepColumns whole;
  views::add_columns(hive.tables, counted.plan(), request, 10, whole, 2);
  REQUIRE(whole.arrays(0).states() == "45");  // leased, running
  CHECK(whole.arrays(0).started(1) == 251);
  CHECK(whole.worker_ids(static_cast<int>(whole.arrays(0).workers(1)) - 1) == worker.id());
  CHECK_FALSE(whole.are_items_omitted());

  v1::StepColumns cut;
  views::add_columns(hive.tables, counted.plan(), request, 10, cut, 1);
  CHECK(cut.arrays(0).states() == "4");
  CHECK(cut.are_items_omitted());
}
