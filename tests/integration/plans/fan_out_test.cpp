// Fan-outs of every size, with kill -9 of node and worker in each.
#include <cstdlib>

#include <catch2/catch.hpp>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

/// Runs `many`, which has `count` items, and a step behind it. The kill comes once `is_time` says so. Answers the id of
/// the first item.
task_id run_with_kill(node& server, const v1::TaskSpec& many, std::uint32_t count,
                      const std::function<bool(const v1::ItemCounts&)>& is_time) {
  const auto connection = server.connect();
  auto first = server.start_worker("w", 64);
  v1::PlanDocument document;
  add_step(document, "many", {}, many);
  add_step(document, "join", {"many"}, {}).set_condition("steps.many.count == " + std::to_string(count));
  add_step(document, "last", {"join"}, task_of("noop")).mutable_task()->add_required_capabilities("second");
  const auto made = connection->submit_plan(std::move(document));
  if (!made) FAIL(to_string(made.failure()));
  const plan_id plan{made->plan_id()};
  const auto items = [&] {
    const auto status = connection->get_execution_plan_status(plan);
    REQUIRE(status);
    return status->steps(0).items();
  };
  REQUIRE(eventually([&] { return is_time(items()); }, 400s));
  first.kill();
  server.kill();
  server.start();
  CHECK((count == 0 || items().completed() < count));
  const auto second = server.start_worker("w", 64, {"second"});
  const auto ended = connection->wait_plan(plan, 400s);
  REQUIRE(ended);
  CHECK(ended->status().steps_completed() == 3);
  CHECK(items().completed() == count);
  CHECK(connection->check()->violations().empty());
  return {connection->get_task(task_id{made->first_step_task_id()})->status().array_id()};
}

}  // namespace

TEST_CASE("a fan-out of none, one and two items outlives its node and its worker") {
  const std::uint32_t count = GENERATE(0U, 1U, 2U);
  auto many = task_of("nap", 1);
  many.set_payload("2000");
  many.mutable_fan_out()->set_items("\"${{ range(" + std::to_string(count) + ") }}\"");
  node server;
  run_with_kill(server, many, count, [&](const auto& items) { return items.under_way() == count; });
}

TEST_CASE("a large fan-out of which 5 % fail twice outlives its node and its worker") {
  const char* const asked = std::getenv("HIVE_FAN_OUT_ITEMS");
  const auto count = static_cast<std::uint32_t>(asked != nullptr ? std::atol(asked) : 100'000);
  auto many = task_of("flaky", 3);
  many.mutable_retry()->set_backoff_initial_ms(1);
  many.mutable_fan_out()->set_range_first(1);
  many.mutable_fan_out()->set_range_last(count);
  node server;
  const task_id first =
      run_with_kill(server, many, count, [&](const auto& items) { return items.completed() > count / 4; });
  const auto connection = server.connect();
  const task_id last_flaky{first.value + (count - 1) / 20 * 20};
  CHECK(connection->get_task(last_flaky)->status().attempt() >= 3);
}
