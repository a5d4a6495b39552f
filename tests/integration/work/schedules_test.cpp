// Schedules with real programs: nodes that are killed or away, clocks that leap, processes that run too long.
#include <algorithm>
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/integration/support/node_fixture.hpp"
#include "tests/integration/support/shifted_clock.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

template <class T>
T take(result<T> answer) {
  if (!answer) FAIL(to_string(answer.failure()));
  return std::move(*answer);
}

v1::SetScheduleRequest every(const std::string& name, std::int64_t every_ms, const std::string& script,
                             v1::OverlapPolicy overlap) {
  v1::SetScheduleRequest request;
  request.mutable_spec()->set_name(name);
  request.mutable_spec()->set_every_ms(every_ms);
  request.mutable_spec()->set_overlap(overlap);
  request.mutable_spec()->mutable_task()->set_type("process");
  request.mutable_spec()->mutable_task()->set_payload(json{{"argv", {"sh", "-c", script}}}.dump());
  return request;
}

v1::ScheduleStatus status_of(client& connection, const std::string& name) {
  return take(connection.get_schedule(name)).schedule().status();
}

/// The times that events of this name are about, in order.
std::vector<std::int64_t> times_told(client& connection, const std::string& event_name) {
  std::vector<std::int64_t> times;
  v1::ReadEventsRequest request;
  request.mutable_filter()->add_names(event_name);
  request.set_limit(1000);
  for (;;) {
    const auto page = take(connection.read_events(request));
    for (const auto& event : page.events()) times.push_back(event.schedule().fire_unix_ms());
    if (page.cursor() == request.after_seq()) return times;
    request.set_after_seq(page.cursor());
  }
}

/// Each once and in order; none is left out where `step_ms` is not 0.
void check_once(const std::vector<std::int64_t>& times, std::int64_t step_ms = 0) {
  for (std::size_t i = 1; i < times.size(); ++i) {
    INFO(i << " of " << times.size());
    CHECK(times[i] > times[i - 1]);
    if (step_ms != 0) CHECK(times[i] - times[i - 1] == step_ms);
  }
}

finished ctl(const node& server, const std::vector<std::string>& arguments, int status = 0) {
  auto ended = server.ctl(arguments);
  INFO(arguments[0] << " " << arguments[1] << ": " << ended.output);
  REQUIRE(ended.status == status);
  return ended;
}

/// Until the clock shows this part of a second, so that faults come at any moment around the times of schedules.
void await_moment(std::int64_t ms_of_second) {
  const auto shown = [] {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::milliseconds>(now).count() % 1000;
  };
  REQUIRE(eventually([&] { return std::abs(shown() - ms_of_second) <= 20; }));
}

bool has(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

}  // namespace

TEST_CASE("a schedule runs a program, which is told its time") {
  const node server;
  const auto worker = server.start_process_worker("w", 2);
  const auto made = ctl(server, {"schedule", "create", "often", "--every", "1s", "--", "sh", "-c",
                                 "echo $HIVE_SCHEDULE at $HIVE_FIRE_TIME"});
  CHECK(has(made.output, "often  next 20"));
  const auto connection = server.connect();
  REQUIRE(eventually([&] { return status_of(*connection, "often").firings() >= 2; }));
  const auto status = status_of(*connection, "often");
  const v1::ScheduleFiring& first = status.recent(0);
  CHECK(take(connection->wait_task(task_id{first.task_id()}, 20s)).status().state() == v1::TASK_STATE_COMPLETED);
  CHECK(ctl(server, {"task", "result", "--stdout", to_string(task_id{first.task_id()})}).output ==
        "often at " + first.fire_time() + "\n");
  CHECK(has(ctl(server, {"task", "get", to_string(task_id{first.task_id()})}).output, "schedule often"));
  CHECK(has(ctl(server, {"events", "tail", "--no-follow", "--name", "schedule.*"}).output,
            "schedule.fired  often  task-"));
}

TEST_CASE("a node that is killed again and again fires each time once") {
  node server;
  auto request = every("s", 1000, "true", v1::OVERLAP_POLICY_ALLOW);
  request.mutable_spec()->set_catch_up(v1::CATCH_UP_ALL);
  take(server.connect()->set_schedule(request));
  for (int round = 0; round < 12; ++round) {
    await_moment((950 + 13 * round) % 1000);
    server.kill();
    server.start();
  }
  const auto connection = server.connect();
  REQUIRE(eventually([&] { return times_told(*connection, "schedule.fired").size() >= 8; }));
  const auto fired = times_told(*connection, "schedule.fired");
  check_once(fired, 1000);
  CHECK(times_told(*connection, "schedule.skipped").empty());
  CHECK(ctl(server, {"debug", "check"}).status == 0);
}

TEST_CASE("after two weeks of downtime a schedule fires once, and says how many times it missed") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  node server({}, clock.environment());
  const auto connection = server.connect();
  for (int i = 0; i < 20; ++i)
    take(connection->set_schedule(every("s" + std::to_string(i), 60'000, "true", v1::OVERLAP_POLICY_ALLOW)));
  auto all = every("all", 60'000, "true", v1::OVERLAP_POLICY_ALLOW);
  all.mutable_spec()->set_catch_up(v1::CATCH_UP_ALL);
  all.mutable_spec()->set_catch_up_window_ms(15LL * 24 * 3'600'000);
  all.mutable_spec()->set_catch_up_max(200);
  take(connection->set_schedule(all));
  REQUIRE(server.stop() == 0);
  clock.shift(14 * 24h);
  server.start();
  REQUIRE(eventually([&] { return status_of(*connection, "all").firings() >= 200; }));
  REQUIRE(eventually([&] { return status_of(*connection, "s19").firings() >= 1; }));
  constexpr std::uint64_t minutes = 14 * 24 * 60;
  for (int i = 0; i < 20; ++i) {
    const auto status = status_of(*connection, "s" + std::to_string(i));
    CHECK(status.firings() <= 2);
    CHECK(status.skipped() >= minutes - 2);
    CHECK(status.skipped() <= minutes + 2);
  }
  CHECK(status_of(*connection, "all").firings() <= 202);
  CHECK(times_told(*connection, "schedule.skipped").size() == 21);
  CHECK(ctl(server, {"debug", "check"}).status == 0);
}

TEST_CASE("a clock that jumps fires nothing twice") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  node server({}, clock.environment());
  const auto connection = server.connect();
  take(connection->set_schedule(every("s", 1000, "true", v1::OVERLAP_POLICY_ALLOW)));
  for (const auto by : {0ms, -3'600'000ms, 5'000ms, -86'400'000ms, 0ms}) {
    const std::size_t known = times_told(*connection, "schedule.fired").size();
    clock.shift(by);
    REQUIRE(eventually([&] { return times_told(*connection, "schedule.fired").size() >= known + 2; }));
  }
  REQUIRE(server.stop() == 0);
  clock.shift(-3'600'000ms);
  server.start();
  const std::size_t before = times_told(*connection, "schedule.fired").size();
  CHECK(before >= 5);
  REQUIRE(eventually([&] { return times_told(*connection, "schedule.fired").size() > before + 1; }));
  check_once(times_told(*connection, "schedule.fired"));
}

TEST_CASE("while a program runs, its schedule does what overlap says") {
  const node server;
  const auto worker = server.start_process_worker("w", 16);
  const auto connection = server.connect();
  const auto gate = server.folder() / "go";
  const std::string nap = "trap 'exit 9' TERM; until [ -e " + gate.string() + " ]; do sleep 0.2; done";
  take(connection->set_schedule(every("skip", 1000, nap, v1::OVERLAP_POLICY_SKIP)));
  take(connection->set_schedule(every("queue", 1000, nap, v1::OVERLAP_POLICY_QUEUE_ONE)));
  take(connection->set_schedule(every("all", 1000, nap, v1::OVERLAP_POLICY_QUEUE_ALL)));
  take(connection->set_schedule(every("cancel", 1000, nap, v1::OVERLAP_POLICY_CANCEL_OTHER)));
  take(connection->set_schedule(every("allow", 1000, nap, v1::OVERLAP_POLICY_ALLOW)));
  const auto status = [&](const char* name) { return status_of(*connection, name); };
  CHECK(eventually([&] { return status("allow").under_way() >= 3; }));
  CHECK(eventually([&] { return status("skip").skipped() >= 3; }));
  CHECK(eventually([&] { return status("all").waiting_size() >= 2; }));
  CHECK(status("all").skipped() == 0);
  CHECK(status("queue").waiting_size() == 1);
  REQUIRE(eventually([&] { return status("cancel").firings() >= 3; }));
  CHECK(status("cancel").under_way() <= 1);
  CHECK(status("cancel").recent(0).state() == v1::TASK_STATE_CANCELED);
  for (const char* name : {"skip", "queue", "all"}) CHECK(status(name).firings() == 1);
  std::filesystem::create_directory(gate);
  for (const char* name : {"skip", "queue", "all"}) CHECK(eventually([&] { return status(name).firings() > 1; }));
  for (const char* name : {"skip", "queue", "all", "cancel", "allow"}) take(connection->delete_schedule(name));
  CHECK(ctl(server, {"debug", "check"}).status == 0);
}

TEST_CASE("a cluster whose leader is killed at the time of a schedule fires it once") {
  cluster nodes(3);
  nodes.wait_leader();
  const auto connection = nodes.connect();
  auto request = every("s", 1000, "true", v1::OVERLAP_POLICY_ALLOW);
  request.mutable_spec()->set_catch_up(v1::CATCH_UP_ALL);
  take(connection->set_schedule(request));
  for (int round = 0; round < 4; ++round) {
    const std::size_t leader = nodes.wait_leader();
    await_moment((990 + 10 * round) % 1000);
    nodes.kill(leader);
    nodes.wait_leader();
    nodes.start(leader);
  }
  const std::size_t before = times_told(*connection, "schedule.fired").size();
  REQUIRE(eventually([&] { return times_told(*connection, "schedule.fired").size() >= before + 2; }));
  check_once(times_told(*connection, "schedule.fired"), 1000);
  CHECK(times_told(*connection, "schedule.skipped").empty());
}
