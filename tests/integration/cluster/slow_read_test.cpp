// Reads that wait for the disk.
#include <catch2/catch.hpp>

#include "tests/integration/support/fault_folder.hpp"
#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

TEST_CASE("a read that waits for the disk holds up neither changes nor other reads") {
  const fault_folder faults;
  const node server({}, faults.environment());
  const auto worker = server.start_worker("w", 1);
  const auto reader = server.connect();
  constexpr std::uint64_t slow_id = 0x4141'4141'4141'4141;
  faults.set("hang_row", "AAAAAAAA");
  const bool is_plan = GENERATE(false, true);
  auto slow = std::async(std::launch::async, [&] {
    return is_plan ? reader->get_execution_plan_status(plan_id{slow_id}).failure()
                   : reader->get_task(task_id{slow_id}).failure();
  });
  REQUIRE(eventually([&] { return faults.is_set("hang_row_met"); }));

  const auto other = server.connect();
  const auto made = other->create_task(task_of("noop"));
  REQUIRE(made);
  CHECK(other->get_task(made->id));
  v1::PlanDocument document;
  document.add_steps()->set_name("only");
  *document.mutable_steps(0)->mutable_task() = task_of("noop");
  const auto plan = other->submit_plan(document);
  REQUIRE(plan);
  CHECK(other->wait_plan(plan_id{plan->plan_id()}, 20s));

  CHECK(slow.wait_for(0s) == std::future_status::timeout);
  faults.clear("hang_row");
  CHECK(slow.get().code == errc::not_found);
}
