// Queue, run and total timeouts, with hive-worker and with a handler of the SDK, by right and by wrong clocks. The node
// decides; a worker that cannot hear it stops its tasks by itself.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/integration/support/node_fixture.hpp"
#include "tests/integration/support/shifted_clock.hpp"
#include "tests/lengths/sized.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr auto patience = 60s;

enum class kind { program, handler };

/// Starts a worker of either kind and waits for its registration, so that its start uses up no task's time.
process start_one(const node& server, kind which, unsigned slots, const std::vector<std::string>& environment = {}) {
  auto worker = which == kind::program ? server.start_process_worker("w", slots, environment)
                                       : server.start_worker("w", slots, {}, environment);
  REQUIRE(eventually([client = server.connect()] { return client->get_worker("w").has_value(); }, patience));
  return worker;
}

v1::TaskSpec endless(kind which, unsigned max_attempts = 1) {
  auto spec = task_of(which == kind::program ? "process" : "hang", max_attempts);
  spec.mutable_retry()->set_backoff_initial_ms(10);
  spec.mutable_retry()->set_backoff_max_ms(10);
  if (which == kind::program) spec.set_payload(R"({"argv":["sleep","1000"]})");
  return spec;
}

v1::TaskSpec brief(kind which) {
  auto spec = task_of(which == kind::program ? "process" : "noop", 1);
  if (which == kind::program) spec.set_payload(R"({"argv":["true"]})");
  return spec;
}

task_id create(client& connection, const v1::TaskSpec& spec) {
  const auto made = connection.create_task(spec);
  if (!made) FAIL(to_string(made.failure()));
  return made->id;
}

v1::TaskStatus status_of(client& connection, task_id id) {
  const auto task = connection.get_task(id, {false, false});
  if (!task) FAIL(to_string(task.failure()));
  return task->status();
}

bool wait_for_state(client& connection, task_id id, v1::TaskState state) {
  return eventually([&] { return status_of(connection, id).state() == state; }, patience);
}

/// Failed for this reason, after this many attempts.
void check_failed(client& connection, task_id id, v1::Reason reason, std::uint32_t attempts) {
  REQUIRE(eventually([&] { return status_of(connection, id).state() > v1::TASK_STATE_RUNNING; }, patience));
  const auto status = status_of(connection, id);
  INFO(status.ShortDebugString());
  CHECK(status.state() == v1::TASK_STATE_FAILED);
  CHECK(status.reason() == reason);
  CHECK(status.attempt() == attempts);
}

/// Names of a task's events.
std::vector<std::string> events_of(const node& server, task_id id) {
  const auto tailed =
      server.ctl({"-o", "json", "events", "tail", "--from-start", "--no-follow", "--task", to_string(id)});
  REQUIRE(tailed.status == 0);
  std::vector<std::string> names;
  std::istringstream lines{tailed.output};
  for (std::string line; std::getline(lines, line);) {
    const auto event = nlohmann::json::parse(line, nullptr, false);
    if (!event.is_discarded()) names.push_back(event.at("task").at("name").get<std::string>());
  }
  return names;
}

}  // namespace

TEST_CASE("a run timeout ends after exactly the attempts that are allowed, whatever the worker's clock says") {
  const auto which = GENERATE(kind::program, kind::handler);
  const auto shift =
      GENERATE(Catch::Generators::take(sized(2U, 4U), values<std::chrono::milliseconds>({1h, -1h, 0ms, 50ms})));
  const unsigned attempts = GENERATE(1U, 3U);
  INFO((which == kind::program ? "hive-worker, " : "handler, ") << shift.count() << " ms, " << attempts);
  const node server;
  const auto client = server.connect();
  const shifted_clock clock{server.folder(), shift};
  const auto worker = start_one(server, which, 8, clock.environment());
  std::vector<task_id> tasks;
  for (int i = 0; i < 8; ++i) {
    auto spec = endless(which, attempts);
    spec.mutable_timeouts()->set_run_ms(300);
    tasks.push_back(create(*client, spec));
  }
  for (const task_id id : tasks) check_failed(*client, id, v1::REASON_RUN_TIMEOUT, attempts);
  CHECK(client->check()->violations().empty());
}

TEST_CASE("hivectl task create --run-timeout 700ms --max-attempts 1 -- sleep 30 fails as run_timeout") {
  const node server;
  const auto worker = server.start_process_worker("w", 4);
  const auto ended =
      server.ctl({"task", "create", "--wait", "--run-timeout", "700ms", "--max-attempts", "1", "--", "sleep", "30"});
  INFO(ended.output);
  CHECK(ended.status == 3);
  CHECK(ended.output.find("run_timeout") != std::string::npos);
}

TEST_CASE("a worker stops a task whose time is over by itself while its node is away") {
  const auto which = GENERATE(kind::program, kind::handler);
  node server{{"--set", "workers.grace_ms=30000"}};
  const auto client = server.connect();
  const auto worker = start_one(server, which, 1);
  const auto trace = server.folder() / "trace";
  auto spec = endless(which);
  spec.mutable_timeouts()->set_run_ms(2500);
  if (which == kind::program) {
    const std::string script = "trap 'echo stopped >> " + trace.string() + "; exit 1' TERM; sleep 1000 & wait";
    spec.set_payload(nlohmann::json{{"script", script}}.dump());
  } else {
    spec.set_payload(trace.string());
  }
  const auto id = create(*client, spec);
  REQUIRE(wait_for_state(*client, id, v1::TASK_STATE_RUNNING));
  server.kill();
  CHECK(eventually([&] { return std::filesystem::exists(trace); }, patience));
  server.start();
  check_failed(*client, id, v1::REASON_RUN_TIMEOUT, 1);
}

TEST_CASE("a run timeout does not wait for the node's clock when that goes back") {
  const auto which = GENERATE(kind::program, kind::handler);
  temporary_folder folder;
  const shifted_clock clock{folder.path()};
  const node server{{}, clock.environment()};
  const auto client = server.connect();
  const auto worker = start_one(server, which, 1);
  auto spec = endless(which);
  spec.mutable_timeouts()->set_run_ms(2500);
  const auto id = create(*client, spec);
  REQUIRE(wait_for_state(*client, id, v1::TASK_STATE_RUNNING));
  clock.shift(-1h);
  check_failed(*client, id, v1::REASON_RUN_TIMEOUT, 1);
}

TEST_CASE("a queue timeout ends a task that no worker has a slot for") {
  const auto which = GENERATE(kind::program, kind::handler);
  const auto shift = GENERATE(as<std::chrono::milliseconds>{}, 0ms, 1h);
  const node server;
  const auto client = server.connect();
  const shifted_clock clock{server.folder(), shift};
  const auto worker = start_one(server, which, 1, clock.environment());
  const auto first = create(*client, endless(which));
  REQUIRE(wait_for_state(*client, first, v1::TASK_STATE_RUNNING));
  auto spec = brief(which);
  spec.mutable_timeouts()->set_queue_ms(300);
  const auto late = create(*client, spec);
  check_failed(*client, late, v1::REASON_QUEUE_TIMEOUT, 0);
  // One that gets its slot in time is not concerned.
  spec.mutable_timeouts()->set_queue_ms(600'000);
  const auto patient = create(*client, spec);
  REQUIRE(client->cancel_task(first));
  CHECK(wait_for_state(*client, patient, v1::TASK_STATE_COMPLETED));
}

TEST_CASE("a total timeout ends a task over all its attempts, and a retry arms it anew") {
  const auto which = GENERATE(kind::program, kind::handler);
  const auto shift = GENERATE(as<std::chrono::milliseconds>{}, 0ms, 1h);
  const node server;
  const auto client = server.connect();
  const shifted_clock clock{server.folder(), shift};
  const auto worker = start_one(server, which, 2, clock.environment());
  auto spec = endless(which, 1000);
  spec.mutable_timeouts()->set_total_ms(2500);
  const auto whole = create(*client, spec);
  spec.mutable_timeouts()->set_run_ms(200);
  const auto parts = create(*client, spec);
  check_failed(*client, whole, v1::REASON_TOTAL_TIMEOUT, 1);
  REQUIRE(wait_for_state(*client, parts, v1::TASK_STATE_FAILED));
  CHECK(status_of(*client, parts).reason() == v1::REASON_TOTAL_TIMEOUT);
  CHECK(status_of(*client, parts).attempt() > 1);

  REQUIRE(client->retry_task(whole));
  check_failed(*client, whole, v1::REASON_TOTAL_TIMEOUT, 2);
  const auto again = status_of(*client, whole);
  CHECK(again.finished_unix_ms() - again.total_since_unix_ms() >= 2500);
}

TEST_CASE("a slot whose task does not stop is not offered before it has stopped") {
  const auto which = GENERATE(kind::program, kind::handler);
  const bool is_canceled = GENERATE(false, true);
  const node server;
  const auto client = server.connect();
  const auto worker = start_one(server, which, 1);
  auto stubborn = endless(which);
  const auto is_deaf = server.folder() / "deaf";
  if (which == kind::program) {
    stubborn.set_payload(R"({"script":"trap '' TERM; touch )" + is_deaf.string() + R"(; sleep 3.5"})");
  } else {
    stubborn.set_type("stubborn");
    stubborn.set_payload("3500");
  }
  if (!is_canceled) stubborn.mutable_timeouts()->set_run_ms(2000);
  const auto first = create(*client, stubborn);
  REQUIRE(eventually([&] { return status_of(*client, first).state() >= v1::TASK_STATE_RUNNING; }, patience));
  if (which == kind::program) REQUIRE(eventually([&] { return std::filesystem::exists(is_deaf); }, patience));
  const auto second = create(*client, brief(which));
  if (is_canceled) REQUIRE(client->cancel_task(first, "", 300ms));
  REQUIRE(eventually([&] { return status_of(*client, first).state() > v1::TASK_STATE_RUNNING; }, patience));
  REQUIRE(wait_for_state(*client, second, v1::TASK_STATE_COMPLETED));
  const auto ended = status_of(*client, second);
  CHECK(ended.attempt() == 1);
  CHECK(ended.started_unix_ms() - status_of(*client, first).leased_unix_ms() >= 3000);
  for (const auto& name : events_of(server, second)) CHECK(name != "task.returned");
}

TEST_CASE("hivectl's --delay counts by the node's clock, whatever its own says") {
  const auto shift = GENERATE(as<std::chrono::milliseconds>{}, 0ms, 1h, -1h);
  const node server;
  const shifted_clock clock{server.folder(), shift};
  const auto made =
      server.ctl({"-o", "json", "task", "create", "--type", "noop", "--delay", "10m"}, patience, clock.environment());
  INFO(made.output);
  REQUIRE(made.status == 0);
  const auto client = server.connect();
  const auto listed = client->get_tasks_by_status(v1::TASK_STATE_SCHEDULED);
  REQUIRE(listed);
  REQUIRE(listed->tasks_size() == 1);
  const auto& status = listed->tasks(0).status();
  CHECK(status.due_unix_ms() - status.created_unix_ms() == 600'000);
}

TEST_CASE("a task that its workers give back again and again fails in the end") {
  const node server{{"--set", "tasks.returns_max=3", "--set", "tasks.backoff_max_ms=1000"}};
  const auto client = server.connect();
  const auto worker = server.start_worker("w", 1);
  const auto id = create(*client, task_of("give_back"));
  check_failed(*client, id, v1::REASON_RETURNED_TOO_OFTEN, 3);
  CHECK(status_of(*client, id).reason_text().find("no room today") != std::string::npos);
}
