// What storage.keep_bytes_max does: history goes before its retention is over, and work that waits does not.
#include <catch2/catch.hpp>
#include <fstream>

#include "tests/http_connection.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/integration/support/shifted_clock.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t payload_bytes = 20'000;
constexpr double keep_bytes = 16 << 20;
/// Twice what is kept: a result is as large as its payload.
constexpr std::size_t task_count = 800;
/// What ended less than two minutes ago stays.
constexpr auto long_enough = 3min;
const std::vector<std::string> keep_settings{"--set", "storage.keep_bytes_max=16777216"};

double metric(std::uint16_t port, const std::string& name) {
  const auto page = http_get(port, "/metrics").body;
  const auto at = page.find("\n" + name + " ");
  return at == std::string::npos ? -1 : std::stod(page.substr(at + name.size() + 2));
}

std::vector<task_id> create(client& connection, const std::string& type, std::size_t count) {
  auto spec = task_of(type);
  spec.set_payload(std::string(payload_bytes, 'x'));
  std::vector<task_id> ids;
  const auto made = connection.create_tasks(std::vector<v1::TaskSpec>(count, spec));
  REQUIRE(made);
  for (const auto& one : *made) {
    REQUIRE(one);
    ids.push_back(one->id);
  }
  return ids;
}

void check_there(client& connection, const std::vector<task_id>& ids) {
  const auto stored = connection.get_tasks(ids, {false, false});
  REQUIRE(stored);
  for (const auto& one : *stored) CHECK(one);
}

std::string log_of(const node& server) {
  std::ifstream file(server.folder() / "hived.log");
  return {std::istreambuf_iterator<char>(file), {}};
}

}  // namespace

TEST_CASE("a node above storage.keep_bytes_max purges what ended first, says so, and leaves alone what waits") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  node server(keep_settings, clock.environment());
  const auto connection = server.connect();
  const auto waiting = create(*connection, "nobody_does_this", 20);
  const auto worker = server.start_worker("w1", 8);
  const auto done = create(*connection, "noop", task_count);
  REQUIRE(connection->wait_task(done.back(), 60s));
  // A start believes the clock at once.
  REQUIRE(server.stop() == 0);
  clock.shift(long_enough);
  server.start();
  CHECK(eventually([&] { return metric(server.metrics_port(), "hive_storage_purged_total") > 0; }, 60s));
  CHECK(eventually([&] { return metric(server.metrics_port(), "hive_storage_used_bytes") <= keep_bytes; }, 60s));
  CAPTURE(log_of(server));
  CHECK_FALSE(connection->get_task(done.front()));
  CHECK(connection->get_task(done.back()));
  check_there(*connection, waiting);
  CHECK(log_of(server).find("the tables have reached storage.keep_bytes_max") != std::string::npos);
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("without storage.keep_bytes_max a node purges history before its map is full") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  node server({"--set", "storage.map_bytes_max=67108864"}, clock.environment());
  const auto connection = server.connect();
  const auto used = [&] { return metric(server.metrics_port(), "hive_storage_used_bytes"); };
  const double threshold = 0.85 * (64 << 20);
  std::vector<task_id> done;
  const auto checkpointed = [&] { return metric(server.metrics_port(), "hive_storage_recent_bytes") == 0; };
  while (used() < threshold + (1 << 20)) {
    for (const task_id id : create(*connection, "nobody_does_this", used() < threshold - (8 << 20) ? 90 : 30))
      done.push_back(id);
    REQUIRE(eventually(checkpointed));
  }
  for (const task_id id : done) REQUIRE(connection->cancel_task(id));
  REQUIRE(server.stop() == 0);
  clock.shift(long_enough);
  server.start();
  CHECK(eventually([&] { return used() <= threshold; }, 60s));
  CHECK(metric(server.metrics_port(), "hive_storage_purge_bytes") == Approx(threshold));
  CHECK_FALSE(connection->get_task(done.front()));
  CHECK(connection->get_task(done[done.size() / 4]));
  CHECK_THAT(log_of(server), Catch::Contains("the tables have reached storage.keep_percent_max") &&
                                 Catch::Contains("the oldest completed tasks"));
}

TEST_CASE("a node whose waiting work alone is above storage.keep_bytes_max says that nothing is left to purge") {
  const node server(keep_settings);
  const auto connection = server.connect();
  const auto waiting = create(*connection, "nobody_does_this", 2 * task_count);
  CHECK(eventually([&] { return log_of(server).find("nothing is left to purge") != std::string::npos; }, 30s));
  check_there(*connection, waiting);
}

TEST_CASE("all members of a cluster purge the same to stay below storage.keep_bytes_max") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  std::vector<std::string> with_clock = clock.environment();
  with_clock.insert(with_clock.begin(), "env");
  cluster_network network;
  network.prefixes = {3, with_clock};
  cluster members(3, keep_settings, {}, network);
  const auto connection = members.connect();
  const auto worker = members.start_worker("w1", 8);
  const auto done = create(*connection, "noop", task_count);
  REQUIRE(connection->wait_task(done.back(), 60s));
  // A new leader believes the clocks at once.
  clock.shift(long_enough);
  const std::size_t old_leader = members.wait_leader();
  members.kill(old_leader);
  members.start(old_leader);
  const auto port = members.metrics_port(members.wait_leader());
  CHECK(eventually([&] { return metric(port, "hive_storage_purged_total") > 0; }, 60s));
  members.wait_caught_up({0, 1, 2});
  CHECK(eventually([&] {
    std::vector<std::string> left;
    for (std::size_t i = 0; i < members.size(); ++i)
      left.push_back(members.ctl_at(i, {"task", "list", "--count"}).output);
    return left[0] == left[1] && left[1] == left[2] && left[0].find(std::to_string(task_count)) == std::string::npos;
  }));
  for (std::size_t i = 0; i < members.size(); ++i) CHECK(members.ctl_at(i, {"debug", "check"}).status == 0);
}
