// Reads that wait for the disk, and answers that wait for their reader.
#include <catch2/catch.hpp>

#include "tests/client/tcp_relay.hpp"
#include "tests/http_connection.hpp"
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

TEST_CASE("a client that asks for much and reads slowly takes little memory of the node, and gets all its answers") {
  constexpr std::uint32_t answer_bytes = 500'000;
  constexpr std::size_t answers = 800;
  node server({}, {"ASAN_OPTIONS=quarantine_size_mb=0"});  // the sanitizer would keep freed memory
  const auto worker = server.start_process_worker("w", 1);
  const auto other = server.connect();
  const auto task = other->create_task("process", R"({"argv": ["seq", "100000"]})");
  REQUIRE(task);
  REQUIRE(other->wait_task(task->id, 30s));

  tcp_relay link(config::parse_reachable_endpoint(server.endpoint(), "endpoint")->port);
  config::client_config settings;
  settings.endpoint = "127.0.0.1:" + std::to_string(link.port());
  const auto reader = connect(settings);
  REQUIRE(reader);
  REQUIRE((*reader)->get_task(task->id));  // it connects
  const std::uint64_t memory_before = server.hived().memory_bytes();
  link.hold_answers(true);
  std::vector<async_client::future<v1::GetTaskLogsResponse>> pending;
  while (pending.size() < answers) pending.push_back((*reader)->async().get_task_logs(task->id, 0, answer_bytes));
  CHECK(eventually(
      [&] {
        const std::string metrics = http_get(server.metrics_port(), "/metrics").body;
        return metrics.find(R"(actor="task_manager",code="resource_exhausted")") != std::string::npos &&
               metrics.find(R"(hive_mailbox_messages{actor="task_manager_reads"} 0)") != std::string::npos;
      },
      8s));
  CHECK(server.hived().memory_bytes() < memory_before + answers * answer_bytes * 3 / 4);
  CHECK(other->get_task_logs(task->id));

  link.hold_answers(false);
  for (auto& one : pending) {
    const auto page = one.get();
    if (!page) FAIL(to_string(page.failure()));
    CHECK(page->ByteSizeLong() > answer_bytes / 2);
  }
}
