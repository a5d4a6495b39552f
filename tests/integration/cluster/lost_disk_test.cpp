// Members whose data folder was emptied or put back from a copy: real processes on one machine.
#include <catch2/catch.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

http_answer page(const cluster& members, std::size_t i, const std::string& path) {
  return http_get(members.metrics_port(i), path);
}

void create_tasks(cluster& members, int count, std::vector<task_id>& ids) {
  const auto connection = members.connect();
  for (int i = 0; i < count; ++i) {
    const auto made = connection->create_task(task_of("noop"));
    if (!made) FAIL(to_string(made.failure()) << members.logs());
    ids.push_back(made->id);
  }
}

void expect_all(cluster& members, const std::vector<task_id>& ids) {
  const auto stored = members.connect()->get_tasks(ids, {false, false});
  REQUIRE(stored);
  for (const auto& one : *stored) CHECK(one);
}

/// A follower, and the leader.
std::pair<std::size_t, std::size_t> follower_of(cluster& members) {
  const std::size_t leader = members.wait_leader();
  return {(leader + 1) % members.size(), leader};
}

/// The folder of a node that does not run.
void copy_folder(const std::filesystem::path& from, const std::filesystem::path& to) {
  std::filesystem::create_directories(to);
  std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
}

/// Every other node, and it itself, says so in status, health and metrics.
void expect_refused(cluster& members, std::size_t lost, const std::string& why) {
  const std::string id = std::to_string(members.node_id(lost));
  for (const std::size_t i : members.running()) {
    if (i == lost) continue;
    const bool is_refused = eventually(
        [&] {
          const auto told = members.status(i);
          if (!told) return false;
          return std::any_of(told->members().begin(), told->members().end(), [&](const auto& one) {
            return one.node_id() == members.node_id(lost) && one.refusal().find(why) != std::string::npos &&
                   !one.is_linked();
          });
        },
        30s);
    if (!is_refused) FAIL_CHECK("node " << members.node_id(i) << " does not refuse it\n" << members.logs());
    CHECK(eventually([&] {
      return page(members, i, "/metrics").body.find("hive_replication_peer_refused{peer=\"" + id + "\"} 1") !=
             std::string::npos;
    }));
    CHECK(page(members, i, "/ready").status == 200);
  }
  const auto shown = members.ctl({"cluster", "status"});
  INFO(shown.output);
  CHECK(shown.output.find("node " + id + " is rejected by the cluster") != std::string::npos);
  CHECK(shown.output.find("hivectl cluster replace " + id) != std::string::npos);
  CHECK(eventually([&] {
    const auto ready = page(members, lost, "/ready");
    return ready.status == 503 &&
           page(members, lost, "/metrics").body.find("hive_replication_excluded 1") != std::string::npos;
  }));
}

void replace(cluster& members, std::size_t lost) {
  expect_refused(members, lost, "is not the one that the cluster knows");
  const auto replaced = members.ctl({"cluster", "replace", std::to_string(members.node_id(lost)), "--for", "60s"});
  INFO(replaced.output << members.logs());
  REQUIRE(replaced.status == 0);
  members.wait_caught_up({0, 1, 2}, 60s);
  CHECK(eventually([&] { return page(members, lost, "/ready").status == 200; }, 30s));
}

/// It counts for a majority again.
void expect_votes(cluster& members, std::size_t replaced, std::vector<task_id>& ids) {
  members.kill((replaced + 1) % 3);
  create_tasks(members, 5, ids);
  expect_all(members, ids);
}

}  // namespace

TEST_CASE("a voter whose folder was emptied is refused by all, says so, and is replaced by a command") {
  cluster members(3);
  std::vector<task_id> ids;
  create_tasks(members, 20, ids);
  const std::size_t lost = follower_of(members).first;
  REQUIRE(members.stop(lost) == 0);
  members.wipe(lost);
  members.start(lost);
  expect_refused(members, lost, "is not the one that the cluster knows");
  // It neither votes nor counts: what is acknowledged now is on the other two.
  create_tasks(members, 20, ids);
  const auto told = members.status(lost);
  REQUIRE(told);
  CHECK(told->role() == "waiting");
  CHECK(told->applied_index() == 0);
  replace(members, lost);
  expect_votes(members, lost, ids);
}

TEST_CASE("a voter whose folder was emptied is known as that to a leader of whom its settings say nothing") {
  cluster members(3);
  std::vector<task_id> ids;
  create_tasks(members, 5, ids);
  const std::size_t lost = follower_of(members).first;
  const std::size_t added = members.add_waiting(4);
  const auto joined = members.ctl({"cluster", "add", "4", members.endpoint(added), "--for", "50s"});
  INFO(joined.output << members.logs());
  REQUIRE(joined.status == 0);
  members.wait_caught_up({0, 1, 2, added}, 60s);
  const auto handed_over = members.ctl({"cluster", "transfer", "4"});
  INFO(handed_over.output);
  REQUIRE(handed_over.status == 0);
  REQUIRE(members.stop(lost) == 0);
  members.wipe(lost);
  members.start(lost);
  replace(members, lost);
  expect_all(members, ids);
}

TEST_CASE("a founder whose replacement ended behind its removal is added again, with the settings that it has") {
  cluster members(3);
  std::vector<task_id> ids;
  create_tasks(members, 5, ids);
  const std::size_t lost = follower_of(members).first;
  const std::string id = std::to_string(members.node_id(lost));
  REQUIRE(members.stop(lost) == 0);
  members.wipe(lost);
  members.start(lost);
  REQUIRE(members.ctl({"cluster", "remove", id, "--force"}).status == 0);
  CHECK_THAT(members.ctl({"cluster", "replace", id}).output, Catch::Contains("hivectl cluster add " + id));
  const auto added = members.ctl({"cluster", "add", id, members.endpoint(lost), "--for", "30s"});
  INFO(added.output << members.logs());
  REQUIRE(added.status == 0);
  members.wait_caught_up({0, 1, 2}, 60s);
  expect_votes(members, lost, ids);
}

TEST_CASE("a voter whose folder was put back from an older copy is refused by all, says so, and is replaced") {
  cluster members(3);
  std::vector<task_id> ids;
  create_tasks(members, 20, ids);
  const std::size_t lost = follower_of(members).first;
  const auto image = members.folder() / "image";
  REQUIRE(members.stop(lost) == 0);
  copy_folder(members.data_folder(lost), image);
  members.start(lost);
  members.wait_caught_up({0, 1, 2});
  // With one node away the old voter is needed for each of these.
  const std::size_t away = 3 - lost - members.wait_leader();
  members.kill(away);
  create_tasks(members, 20, ids);
  REQUIRE(members.stop(lost) == 0);
  members.wipe(lost);
  copy_folder(image, members.data_folder(lost));
  members.start(lost);
  // Nobody can go on without the one that is away: with it nothing is missing.
  CHECK(eventually([&] { return page(members, lost, "/ready").status == 503; }, 30s));
  const auto refused = members.connect_to(lost)->create_task(task_of("noop"));
  CHECK_FALSE(refused);
  members.start(away);
  create_tasks(members, 5, ids);
  expect_refused(members, lost, "older than what it acknowledged");
  expect_all(members, ids);
  // Its old data would be refused again.
  const auto too_early = members.ctl({"cluster", "replace", std::to_string(members.node_id(lost))});
  CHECK(too_early.status == 14);
  INFO(too_early.output);
  CHECK(too_early.output.find("empty its data folder") != std::string::npos);
  REQUIRE(members.stop(lost) == 0);
  members.wipe(lost);
  members.start(lost);
  replace(members, lost);
  expect_votes(members, lost, ids);
}

TEST_CASE("a lost member is replaced while another voter is away only if that is forced") {
  cluster members(5);
  std::vector<task_id> ids;
  create_tasks(members, 5, ids);
  const auto pair = follower_of(members);
  const std::size_t lost = pair.first;
  const std::size_t leader = pair.second;
  const std::size_t away = (leader + 2) % members.size();
  const auto id = std::to_string(members.node_id(lost));
  REQUIRE(members.stop(lost) == 0);
  members.wipe(lost);
  members.start(lost);
  expect_refused(members, lost, "is not the one that the cluster knows");
  members.kill(away);
  const auto is_away = "node " + std::to_string(members.node_id(away)) + " is unreachable";
  CHECK(eventually(
      [&] {
        const auto refused = members.ctl({"cluster", "replace", id});
        return refused.status == 14 && refused.output.find(is_away) != std::string::npos &&
               refused.output.find("--force") != std::string::npos;
      },
      30s));
  const auto replaced = members.ctl({"cluster", "replace", id, "--force", "--for", "60s"});
  INFO(replaced.output << members.logs());
  REQUIRE(replaced.status == 0);
  CHECK(eventually([&] { return page(members, lost, "/ready").status == 200; }, 30s));
  expect_all(members, ids);
}

TEST_CASE("founders with empty folders that meet a log found nothing and join nobody by themselves") {
  cluster members(3);
  std::vector<task_id> ids;
  create_tasks(members, 5, ids);
  const std::size_t kept = members.wait_leader();
  const std::size_t first = (kept + 1) % 3;
  const std::size_t second = 3 - first - kept;
  for (const std::size_t i : {first, second}) {
    REQUIRE(members.stop(i) == 0);
    members.wipe(i);
  }
  for (const std::size_t i : {first, second}) members.start(i);
  for (const std::size_t i : {first, second}) {
    const std::string why = "node " + std::to_string(members.node_id(kept)) + " belongs to a cluster";
    const bool says_so = eventually(
        [&] {
          const auto told = members.status(i);
          return told && told->role() == "waiting" && told->waits_for().find(why) != std::string::npos;
        },
        30s);
    if (!says_so) FAIL_CHECK(members.logs());
    CHECK(page(members, i, "/ready").status == 503);
  }
  // The one that has the log leads no more, and has not become a copy of an empty one.
  CHECK(eventually([&] { return page(members, kept, "/ready").status == 503; }, 30s));
  const auto told = members.connect_to(kept)->get_tasks(ids, {false, false});
  REQUIRE(told);
  for (const auto& one : *told) CHECK(one);
}

TEST_CASE("founders begin once all of them are there, and say for whom they wait") {
  cluster members(3);
  std::vector<task_id> ids;
  create_tasks(members, 1, ids);
  for (std::size_t i = 0; i < 3; ++i) REQUIRE(members.stop(i) == 0);
  for (std::size_t i = 0; i < 3; ++i) members.wipe(i);
  members.start(0);
  members.start(1);
  const auto waits = [&](std::size_t i) {
    const auto told = members.status(i);
    return told && told->role() == "waiting" && told->waits_for().find("missing: node 3") != std::string::npos;
  };
  CHECK(eventually([&] { return waits(0) && waits(1); }, 30s));
  const auto ready = page(members, 0, "/ready");
  CHECK(ready.status == 503);
  CHECK(ready.body.find("missing: node 3") != std::string::npos);
  members.start(2);
  members.wait_leader();
  ids.clear();
  create_tasks(members, 5, ids);
  // From now on two are enough, also after all were down.
  for (std::size_t i = 0; i < 3; ++i) members.kill(i);
  members.start(0);
  members.start(2);
  members.wait_leader();
  expect_all(members, ids);
}

TEST_CASE("a member that was removed learns it, says it, and is not ready") {
  cluster members(3);
  const std::size_t removed = follower_of(members).first;
  const std::string id = std::to_string(members.node_id(removed));
  members.kill(removed);
  const auto done = members.ctl({"cluster", "remove", id, "--force"});
  INFO(done.output);
  REQUIRE(done.status == 0);
  // It was not there when it happened.
  members.start(removed);
  const bool knows = eventually(
      [&] {
        const auto told = members.status(removed);
        return told && told->role() == "removed";
      },
      30s);
  if (!knows) FAIL_CHECK(members.logs());
  const auto ready = page(members, removed, "/ready");
  CHECK(ready.status == 503);
  CHECK(ready.body.find("removed") != std::string::npos);
  const auto shown = members.ctl_at(removed, {"cluster", "status"});
  INFO(shown.output);
  CHECK(shown.output.find("removed") != std::string::npos);
}

TEST_CASE("a voter that was demoted while it was away learns it, says it, and is not ready") {
  cluster members(3);
  const std::size_t demoted = follower_of(members).first;
  members.kill(demoted);
  const auto done = members.ctl({"cluster", "demote", std::to_string(members.node_id(demoted)), "--force"});
  INFO(done.output);
  REQUIRE(done.status == 0);
  // The answer and the status agree.
  CHECK(members.ctl({"cluster", "status"}).output.find("stand_by") != std::string::npos);
  members.start(demoted);
  const bool knows =
      eventually([&] { return page(members, demoted, "/ready").body.find("demoted") != std::string::npos; }, 30s);
  if (!knows) FAIL_CHECK(members.logs());
  const auto told = members.status(demoted);
  REQUIRE(told);
  CHECK(told->role() == "stand_by");
  CHECK(page(members, demoted, "/ready").status == 503);
}

TEST_CASE("a node whose folder was used and has no data.mdb is refused, not begun anew") {
  node alone;
  REQUIRE(alone.connect()->create_task(task_of("noop")));
  REQUIRE(alone.stop() == 0);
  std::filesystem::remove(alone.data_folder() / "data.mdb");
  const auto refused = run({program("hived"), "--data-dir", alone.data_folder().string(), "--listen", "127.0.0.1:0",
                            "--metrics-listen", ""});
  INFO(refused.output);
  CHECK(refused.status == 20);
  CHECK(refused.output.find("data.mdb is missing") != std::string::npos);
  CHECK_FALSE(std::filesystem::exists(alone.data_folder() / "data.mdb"));
}
