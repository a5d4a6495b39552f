// A worker's endpoint and deadlines, and the refusal of a node that is too old, or would not understand a request.
#include <catch2/catch.hpp>

#include <chrono>
#include <future>
#include <optional>
#include <type_traits>

#include "client/calls/newer_fields.hpp"
#include "client/client.hpp"
#include "client/worker.hpp"
#include "hive/v1/command.pb.h"
#include "tests/client/fake_node.hpp"
#include "tests/config/scoped_variable.hpp"

using namespace std::chrono_literals;

TEST_CASE("a worker connects to the endpoint in its options, or else to that of the environment") {
  hive::test::fake_node node;
  const bool is_in_options = GENERATE(true, false);
  const hive::test::scoped_variable variable("HIVE_ENDPOINT", is_in_options ? "127.0.0.1:1" : node.endpoint());
  hive::worker_options options;
  options.name = "w";
  if (is_in_options) options.connection = node.client_settings();
  hive::worker worker(options);
  worker.on_any([](hive::task_context&) { return "1"; });
  REQUIRE(worker.start());
  CHECK(worker.wait_active(20s));
}

TEST_CASE("a task's deadline is given on the steady and on the system clock") {
  using std::chrono::steady_clock;
  using std::chrono::system_clock;
  static_assert(
      std::is_same_v<decltype(std::declval<hive::task_context>().deadline()), std::optional<steady_clock::time_point>>);
  hive::test::fake_node node;
  std::promise<std::pair<steady_clock::time_point, system_clock::time_point>> seen;
  hive::worker_options options;
  options.name = "w";
  options.connection = node.client_settings();
  hive::worker worker(options);
  worker.on_any([&](hive::task_context& task) {
    seen.set_value({task.deadline().value_or(steady_clock::time_point{}),
                    task.system_deadline().value_or(system_clock::time_point{})});
    return "1";
  });
  REQUIRE(worker.start());
  REQUIRE(worker.wait_active(20s));
  hive::v1::TaskAssignment assignment;
  assignment.set_task_id(1);
  assignment.set_attempt(1);
  assignment.set_session(1);
  assignment.set_journal_level(23);
  assignment.set_run_limit_ms(std::chrono::milliseconds{1h}.count());
  node.assign(assignment);

  const auto [deadline, system_deadline] = seen.get_future().get();
  CHECK(std::chrono::round<std::chrono::hours>(system_deadline - system_clock::now()) == 1h);
  CHECK(std::chrono::round<std::chrono::hours>(deadline - steady_clock::now()) == 1h);
}

TEST_CASE("an unknown request is recognized by its field, whatever the node's words") {
  hive::test::fake_node node;
  {
    const std::lock_guard lock(node.script().mutex);
    node.script().check_refusal = {hive::errc::failed_precondition, "reworded", hive::request_type_field};
  }
  const auto checked = (*hive::connect(node.client_settings()))->check();
  REQUIRE_FALSE(checked);
  CHECK(checked.failure().message == "the node is older than this program: reworded");
}

// No request has a field that release 1.4.0 lacks, so a stored record stands in for one.
TEST_CASE("a node gets no message with a field that it would ignore") {
  hive::v1::Definition message;
  message.set_name("d");
  CHECK(hive::check_known_at_level(message, 23));
  message.set_refusal("no");
  CHECK(hive::check_known_at_level(message, 24));
  const auto checked = hive::check_known_at_level(message, 23);
  REQUIRE_FALSE(checked);
  CHECK(checked.failure().code == hive::errc::failed_precondition);
  CHECK(checked.failure().field == "refusal");
}

TEST_CASE("a node's hello tells the rules level of its release") {
  const auto level_for = [](const char* version) {
    hive::v1::HelloResponse hello;
    hello.set_version(version);
    return hive::release_level(hello);
  };
  CHECK(level_for("0.1.0") == 19);
  CHECK(level_for("1.4.7") == 23);
  CHECK(level_for("2.0.0") == 24);
  CHECK(level_for("2.20.0") == 44);
  CHECK(level_for("3.0.0") > 44);
}

TEST_CASE("a client refuses a node before release 1.4.0, and a worker waits for its upgrade") {
  hive::test::fake_node node;
  const auto run_release = [&node](const char* version) {
    const std::lock_guard lock(node.script().mutex);
    node.script().version = version;
  };
  run_release("1.3.0");
  hive::worker_options options;
  options.name = "w";
  options.connection = node.client_settings();
  hive::worker worker(options);
  REQUIRE(worker.on_any([](hive::task_context&) { return "1"; }).start());
  const auto refused = (*hive::connect(node.client_settings()))->create_task("t", "{}");
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == hive::errc::failed_precondition);
  CHECK_THAT(refused.failure().message, Catch::Contains("runs release 1.3.0") && Catch::Contains("upgrade all nodes"));
  CHECK(worker.status() == hive::worker_status::connecting);
  run_release("1.4.0");
  CHECK(worker.wait_active(20s));
}
