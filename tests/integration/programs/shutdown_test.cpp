// Start and stop of the real program.
#include <catch2/catch.hpp>
#include <csignal>
#include <thread>

#include "tests/integration/support/node_fixture.hpp"
#include "tests/integration/support/notify_socket.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

TEST_CASE("SIGTERM under load stops the node with nothing acknowledged lost") {
  node server;
  const auto worker = server.start_worker("w1", 8);
  auto client = server.connect();
  std::atomic<bool> is_over{false};
  std::vector<task_id> acknowledged;
  std::thread load{[&] {
    while (!is_over) {
      if (const auto created = client->create_task(task_of("noop"))) acknowledged.push_back(created->id);
    }
  }};
  REQUIRE(eventually([&] {
    const auto status = client->status();
    return status && status->event_seq_last() > 1'000;
  }));
  CHECK(server.stop() == 0);  // a shutdown that times out has another status
  server.start();
  is_over = true;
  load.join();
  const auto stored = client->get_tasks(acknowledged, {false, false});
  REQUIRE(stored);
  for (const auto& task : *stored) CHECK(task);
  CHECK(acknowledged.size() > 50);
  CHECK(client->check()->violations().empty());
}

TEST_CASE("SIGTERM during a check and a large upload stops the node, and nobody waits for ever") {
  node server;
  auto client = server.connect();
  const std::vector<v1::TaskSpec> specs(20'000, task_of("noop"));
  REQUIRE(client->create_tasks(specs));
  v1::PlanDocument document;
  document.set_name("large");
  constexpr int steps = 100'000;
  for (int i = 0; i < steps; ++i) add_step(document, "s" + std::to_string(i), {}, task_of("noop"));
  const auto used_before = client->status()->storage_used_bytes();
  auto plan = client->async().submit_plan(document);
  // Its steps are being staged.
  REQUIRE(eventually([&] {
    const auto status = client->status();
    return status && status->storage_used_bytes() > used_before + (1 << 20);
  }));
  auto check = client->async().check();
  CHECK(server.stop() == 0);
  // The client repeats both when the node is back.
  server.start();
  const auto submitted = plan.get();
  INFO(to_string(submitted ? error{} : submitted.failure()));
  REQUIRE(submitted);
  CHECK(submitted->step_count() == steps);
  const auto checked = check.get();
  REQUIRE(checked);
  CHECK(checked->violations().empty());
  CHECK(client->check()->violations().empty());
}

TEST_CASE("two nodes cannot share a data folder") {
  const node server;
  const auto second = run({program("hived"), "--data-dir", server.data_folder().string(), "--listen", "127.0.0.1:0",
                           "--metrics-listen", "127.0.0.1:0"});
  CHECK(second.status == exit_status(errc::unavailable));
  CHECK(second.output.find("in use by process") != std::string::npos);
}

TEST_CASE("systemd is told when the node is ready, that it lives, and when it stops") {
  const temporary_folder folder;
  notify_socket systemd;
  process hived{{program("hived"), "--data-dir", (folder.path() / "data").string(), "--listen", "127.0.0.1:0",
                 "--metrics-listen", "127.0.0.1:0"},
                folder.path() / "log",
                {"NOTIFY_SOCKET=" + systemd.path(), "WATCHDOG_USEC=300000"}};
  CHECK(eventually([&] { return systemd.receives("READY=1"); }));
  int fed = 0;
  CHECK(eventually([&] {
    if (systemd.receives("WATCHDOG=1")) ++fed;
    return fed > 5;
  }));
  hived.signal(SIGTERM);
  CHECK(eventually([&] { return systemd.receives("STOPPING=1"); }));
  CHECK(hived.wait(10s) == 0);
}
