// What an operator is told when data were lost, and where that leads: never to a second cluster, nor in a circle.
#include <catch2/catch.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/integration/support/small_disk.hpp"
#include "tests/skip.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using Catch::Contains;

namespace {

void require_done(cluster& members, const finished& done) {
  if (done.status != 0) FAIL(done.output << members.logs());
}

void await_readiness(cluster& members, std::size_t i, const std::string& words) {
  std::string page;
  const bool says_so = eventually([&] {
    page = http_get(members.metrics_port(i), "/ready").body;
    return page.find(words) != std::string::npos;
  });
  if (!says_so) FAIL("/ready says \"" << page << "\", not \"" << words << "\"\n" << members.logs());
}

/// Until the node has heard of the members from one that has a log.
void await_greeting(cluster& members, std::size_t i) {
  REQUIRE(eventually([&] {
    const auto told = members.status(i);
    return told && told->members_size() > 0;
  }));
}

std::size_t add_stand_by(cluster& members) {
  members.wait_leader();
  const std::size_t added = members.add_waiting(4);
  require_done(members, members.ctl({"cluster", "add", "4", members.endpoint(added), "--stand-by"}));
  members.wait_caught_up({0, 1, 2, added});
  await_readiness(members, added, "ok");
  return added;
}

task_id create_known_to(cluster& members, std::size_t i) {
  const auto task = members.connect()->create_task(task_of("noop"));
  REQUIRE(task);
  members.wait_caught_up({i});
  return task->id;
}

void empty(cluster& members, std::size_t i) {
  members.kill(i);
  members.wipe(i);
  members.start(i);
  await_greeting(members, i);
}

std::size_t a_follower(cluster& members) { return (members.wait_leader() + 1) % 3; }

std::string id_of(const cluster& members, std::size_t i) { return std::to_string(members.node_id(i)); }

/// Kills all members, and restarts one as the whole cluster.
void recover_from(cluster& members, std::size_t survivor) {
  for (const std::size_t i : members.running()) members.kill(i);
  require_done(members,
               run({program("hivectl"), "cluster", "recover", "--data-dir", members.data_folder(survivor).string(),
                    "--node-id", id_of(members, survivor), "--endpoint", members.endpoint(survivor), "--yes"}));
  members.start(survivor);
}

}  // namespace

TEST_CASE("emptied founders that have met a log found nothing, though all of them are there") {
  cluster members(3);
  const std::size_t stand_by = add_stand_by(members);
  const task_id task = create_known_to(members, stand_by);
  for (std::size_t i = 0; i < 3; ++i) members.kill(i);
  for (std::size_t i = 0; i < 3; ++i) empty(members, i);
  // Founders that are free to do so need less than a second.
  CHECK_THROWS(members.wait_leader(5s));
  for (std::size_t i = 0; i < 3; ++i) {
    const auto told = members.status(i);
    REQUIRE(told);
    CHECK(told->role() == "waiting");
    CHECK_THAT(told->waits_for(), Contains("node 4 belongs to a cluster"));
  }
  await_readiness(members, stand_by, "no leader is known");
  CHECK_THAT(members.ctl_at(stand_by, {"--timeout", "3s", "task", "list"}).output, Contains("HIVE_CLIENT_PREFER=any"));
  require_done(members,
               run({program("hivectl"), "--endpoint", members.endpoint(stand_by), "task", "get", to_string(task)},
                   {"HIVE_CLIENT_PREFER=any"}));
  // That log is gone, and they start anew.
  for (std::size_t i = 0; i < members.size(); ++i) members.kill(i);
  for (std::size_t i = 0; i < 3; ++i) members.start(i);
  CHECK_NOTHROW(members.wait_leader());
}

TEST_CASE("emptied founders without cluster.peers found nothing, and one alone waits to be replaced") {
  cluster members(3);
  const std::size_t lost = a_follower(members);
  for (std::size_t i = 0; i < 3; ++i) members.make_waiting(i);
  empty(members, lost);
  CHECK(eventually([&] {
    const auto told = members.status(lost);
    return told && told->waits_for() == "hivectl cluster replace";
  }));
  for (std::size_t i = 0; i < 3; ++i) members.kill(i);
  for (std::size_t i = 0; i < 3; ++i) {
    members.wipe(i);
    members.start(i);
  }
  CHECK_THROWS(members.wait_leader(3s));
  for (std::size_t i = 0; i < 3; ++i)
    await_readiness(members, i, "the node is waiting for hivectl cluster init or add");
}

TEST_CASE("a stand-by is ready while its leader is merely quiet, and not once it is removed") {
  cluster members(3);
  const std::size_t stand_by = add_stand_by(members);
  CHECK_FALSE(eventually([&] { return http_get(members.metrics_port(stand_by), "/ready").status != 200; }, 4s));
  require_done(members, members.ctl({"cluster", "remove", "4"}));
  await_readiness(members, stand_by, "removed");
}

TEST_CASE("a sole founder takes no further member while its settings would found again") {
  cluster members(1);
  members.wait_leader();
  const std::size_t added = members.add_waiting(2);
  const std::vector<std::string> add{"cluster", "add", "2", members.endpoint(added)};
  const auto early = members.ctl(add);
  CHECK(early.status == exit_status(errc::failed_precondition));
  CHECK_THAT(early.output, Contains("cluster.peers") && Contains("remove the setting"));
  REQUIRE(members.stop(0) == 0);
  members.make_waiting(0);
  members.start(0);
  require_done(members, members.ctl(add));
}

TEST_CASE("a damaged member is told to be replaced, and a backup in its place begins no second cluster") {
  cluster members(3);
  const std::size_t lost = a_follower(members);
  const std::string id = id_of(members, lost);
  REQUIRE(members.connect()->create_task(task_of("noop")));
  const std::string backup = members.folder() / "backup";
  require_done(members, members.ctl({"backup", backup}));
  members.kill(lost);
  const std::string data = members.data_folder(lost);
  SECTION("a redo file is missing") { std::filesystem::remove(members.data_folder(lost) / "redo.0"); }
  SECTION("a redo file is empty") { std::filesystem::resize_file(members.data_folder(lost) / "redo.0", 0); }
  const auto started =
      run({program("hived"), "--data-dir", data, "--listen", members.endpoint(lost), "--metrics-listen", "127.0.0.1:0",
           "--set", "cluster.name=test", "--set", "cluster.node_id=" + id});
  CHECK(started.status == exit_status(errc::data_loss));
  CHECK_THAT(started.output, Contains("do not restore a backup") && Contains("hivectl cluster replace " + id));

  members.wipe(lost);
  CHECK_THAT(run({program("hivectl"), "restore", backup, "--data-dir", data}).output, Contains("cluster replace"));
  members.make_waiting(lost);
  members.start(lost);
  await_greeting(members, lost);
  const auto begun = members.ctl_at(lost, {"cluster", "init"});
  CHECK(begun.status == exit_status(errc::failed_precondition));
  CHECK_THAT(begun.output, Contains("hivectl cluster replace " + id));
  empty(members, lost);
  // The leader refuses until the emptied node has reached it too.
  CHECK(eventually([&] { return members.ctl({"cluster", "replace", id}).status == 0; }));
}

TEST_CASE("a member is replaced by a command on its own machine, and not emptied for nothing when that is repeated") {
  cluster members(3);
  const std::size_t lost = a_follower(members);
  const std::string id = id_of(members, lost);
  empty(members, lost);
  CHECK(eventually([&] {
    const auto added = members.ctl({"cluster", "add", id, members.endpoint(lost)});
    return added.status == exit_status(errc::failed_precondition) &&
           added.output.find("hivectl cluster replace " + id) != std::string::npos;
  }));
  require_done(members, members.ctl_at(lost, {"cluster", "replace", id}));
  members.wait_caught_up({0, 1, 2});
  // As a replacement that was interrupted before the promotion leaves it.
  require_done(members, members.ctl({"cluster", "demote", id, "--force"}));
  const auto again = members.ctl({"cluster", "replace", id});
  CHECK(again.status == exit_status(errc::failed_precondition));
  CHECK_THAT(again.output, Contains("hivectl cluster promote " + id) && !Contains("empty"));
}

TEST_CASE("a node that has no room for the leader's state says so once, as does who waits for it") {
  const last_will will;
  small_disk disk;
  cluster members(0, {}, [&](std::size_t i, const std::filesystem::path& folder) {
    if (i == 1) disk.mount(folder, "16m", will);
  });
  will.add("rm -rf --one-file-system " + members.folder().string());
  members.add_waiting(1);
  require_done(members, members.ctl_at(0, {"cluster", "init"}));
  const std::size_t added = members.add_waiting(2);
  if (!disk.is_mounted()) {
    report_skipped("mounting a file system is not permitted here");
    return;
  }
  auto large = task_of("noop");  // more than the reserve that the new node has allocated
  large.set_payload(std::string(500'000, 'x'));
  REQUIRE(members.connect()->create_tasks(std::vector<v1::TaskSpec>(8, large)));
  disk.fill(0);
  const auto waited = members.ctl({"cluster", "add", "2", members.endpoint(added), "--for", "10s"});
  CHECK(waited.status != 0);
  CHECK_THAT(waited.output, Contains("No space left"));
  await_readiness(members, added, "No space left");
  const std::string log = members.hived(added).output();
  const std::string line = "cannot take the state of the leader";
  CHECK_THAT(log, Contains(line));
  CHECK(log.find(line) == log.rfind(line));
  disk.resize("64m");
  require_done(members, members.ctl({"cluster", "add", "2", members.endpoint(added)}));
  await_readiness(members, added, "ok");
}

TEST_CASE("a survivor is recovered under its own number only, and takes the emptied founders in again") {
  cluster members(3);
  const task_id task = create_known_to(members, 1);
  for (std::size_t i = 0; i < 3; ++i) members.kill(i);
  const auto recover = [&](const std::string& id, const std::string& endpoint) {
    return run({program("hivectl"), "cluster", "recover", "--data-dir", members.data_folder(1).string(), "--node-id",
                id, "--endpoint", endpoint, "--yes"});
  };
  const auto mistaken = recover("1", members.endpoint(1));
  CHECK(mistaken.status == exit_status(errc::invalid_argument));
  CHECK_THAT(mistaken.output, Contains("this data folder belongs to node 2"));
  CHECK_THAT(recover("2", "127.0.0.1:1").output, Contains("Its endpoint changes from " + members.endpoint(1)));
  require_done(members, recover("2", members.endpoint(1)));
  members.start(1);
  for (const std::size_t i : {0U, 2U}) {
    members.wipe(i);
    members.start(i);
    require_done(members, members.ctl({"cluster", "add", id_of(members, i), members.endpoint(i)}));
  }
  members.kill(1);
  CHECK(members.connect()->get_task(task));
}

TEST_CASE("after a recovery, a lost id is not found and a saved cursor misses no new event") {
  cluster members(3);
  const std::size_t survivor = (members.wait_leader() + 1) % 3;
  const task_id kept = create_known_to(members, survivor);
  members.kill(survivor);
  const auto lost = members.connect()->create_task(task_of("lost"));
  REQUIRE(lost);
  const auto before = members.connect()->status();
  REQUIRE(before);
  recover_from(members, survivor);
  const auto connection = members.connect();
  const auto added = connection->create_task(task_of("new"));
  REQUIRE(added);
  CHECK(connection->get_task(kept));
  const auto found = connection->get_task(lost->id);
  REQUIRE_FALSE(found);
  CHECK(found.failure().code == errc::not_found);
  v1::ReadEventsRequest cursor;
  cursor.set_after_seq(before->event_seq_last());
  const auto page = connection->read_events(cursor);
  REQUIRE(page);
  REQUIRE(page->events_size() > 0);
  CHECK(page->events(0).task().task_id() == added->id.value);
  require_done(members, members.ctl_at(survivor, {"debug", "check"}));
}

TEST_CASE("after a recovery, a running handler starts again without a failure, and can be canceled") {
  cluster members(3);
  const std::size_t survivor = (members.wait_leader() + 1) % 3;
  const process worker = members.start_worker("w", 1);
  const auto task = members.connect()->create_task(task_of("hang", 1));
  REQUIRE(task);
  const auto reaches = [&](v1::TaskState state, std::uint32_t attempt) {
    return eventually([&] {
      const auto now = members.connect_to(survivor)->get_task(task->id);
      return now && now->status().state() == state && now->status().attempt() == attempt &&
             now->status().failures() == 0;
    });
  };
  REQUIRE(reaches(v1::TASK_STATE_RUNNING, 1));
  recover_from(members, survivor);
  REQUIRE(reaches(v1::TASK_STATE_RUNNING, 2));
  REQUIRE(members.connect()->cancel_task(task->id));
  CHECK(reaches(v1::TASK_STATE_CANCELED, 2));
}
