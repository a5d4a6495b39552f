// A member with a damaged table: real processes on one machine.
#include <algorithm>
#include <catch2/catch.hpp>
#include <numeric>

#include "core/tables/keys.hpp"
#include "persistence/store.hpp"
#include "replication/members/state_check.hpp"
#include "tests/http_connection.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

/// The status of a task that waits is another one in this folder from now on.
void damage(const std::filesystem::path& folder, task_id task) {
  persistence::store_options options;
  options.folder = folder;
  const auto store = persistence::store::open(options);
  REQUIRE(store);
  const auto change = (*store)->write();
  const core::key row = core::key{}.u64(task.value);
  v1::TaskStatus status;
  REQUIRE(status.ParseFromString(std::string{change->get(core::table::task_status, row).value()}));
  status.set_created_unix_ms(status.created_unix_ms() + 1);
  change->put(core::table::task_status, row, status.SerializeAsString());
  REQUIRE(change->commit());
}

/// A cluster whose member `wrong` has a damaged task, which is changed then.
struct damaged_cluster {
  explicit damaged_cluster(std::size_t size, bool is_leader) : members(size) {
    const auto connection = members.connect();
    const auto task = connection->create_task(task_of("noop"));
    REQUIRE(task);
    wrong = (members.wait_leader() + 1) % size;
    std::vector<std::size_t> all(size);
    std::iota(all.begin(), all.end(), std::size_t{0});
    members.wait_caught_up(all);
    REQUIRE(members.stop(wrong) == 0);
    damage(members.data_folder(wrong), task->id);
    members.start(wrong);
    members.wait_caught_up(all);
    if (is_leader) {
      std::string said;
      const auto leads = [&] {
        said += members.ctl({"cluster", "transfer", std::to_string(members.node_id(wrong))}).output;
        return members.wait_leader() == wrong;
      };
      const bool has_moved = eventually(leads);
      INFO(said << members.logs());
      REQUIRE(has_moved);
    }
    REQUIRE(connection->cancel_task(task->id));
  }

  cluster members;
  std::size_t wrong = 0;
};

}  // namespace

TEST_CASE("a leader that the others contradict ends, too, and they go on") {
  damaged_cluster on(3, true);
  const auto connection = on.members.connect();
  for (std::uint64_t i = 0; i < replication::state_check::interval; ++i) {
    auto spec = task_of("noop");
    spec.set_idempotency_key(std::to_string(i));  // repeated if its node ends meanwhile
    REQUIRE(connection->create_task(spec));
  }
  CHECK(on.members.hived(on.wrong).wait(20s) == 30);
  CHECK(on.members.hived(on.wrong).output().find("the state of this node is wrong: ") != std::string::npos);
  CHECK(on.members.wait_leader() != on.wrong);
  CHECK(on.members.connect()->create_task(task_of("noop")));
}

TEST_CASE("two members whose states differ take no writes, say so, and go on with the one that is chosen") {
  damaged_cluster on(2, false);
  const auto connection = on.members.connect();
  // Up to a few entries before the first comparison.
  for (std::uint64_t i = 0; i + 30 < replication::state_check::interval; ++i)
    REQUIRE(connection->create_task(task_of("noop")));
  finished refused;
  REQUIRE(eventually(
      [&] {
        refused = on.members.ctl({"--timeout", "1s", "task", "create", "--type", "noop"});
        return refused.output.find("none has a majority") != std::string::npos;
      },
      120s));
  CHECK(refused.status != 0);
  CHECK(on.members.ctl({"task", "list"}).status == 0);
  for (std::size_t i = 0; i < 2; ++i) {
    CHECK(eventually([&] {
      return http_get(on.members.metrics_port(i), "/metrics").body.find("\nhive_replication_states_differ 1\n") !=
             std::string::npos;
    }));
  }
  CHECK(on.members.logs().find("the states of the members differ entry=256") != std::string::npos);
  CHECK(on.members.logs().find("no state has a majority, so writes stop") != std::string::npos);
  CHECK_THAT(on.members.ctl({"cluster", "status"}).output, Catch::Contains("none has a majority"));
  const auto health = on.members.ctl({"health", "ready"});
  CHECK(health.status != 0);
  CHECK_THAT(health.output, Catch::Contains("the states of the members differ"));
  CHECK(http_get(on.members.metrics_port(on.members.wait_leader()), "/ready").status == 503);
  CHECK(on.members.running().size() == 2);

  if (GENERATE(false, true)) {  // a start anew lets them go on
    const std::size_t follower = 1 - on.members.wait_leader();
    REQUIRE(on.members.stop(follower) == 0);
    on.members.start(follower);
    CHECK(on.members.connect()->create_task(task_of("noop")));
    return;
  }
  const auto id_of = [&](std::size_t i) { return std::to_string(on.members.node_id(i)); };
  const std::size_t chosen = GENERATE(0U, 1U);
  if (on.members.wait_leader() != chosen) REQUIRE(on.members.ctl({"cluster", "transfer", id_of(chosen)}).status == 0);
  const auto removed = on.members.ctl({"cluster", "remove", id_of(1 - chosen), "--force"});
  INFO(removed.output << on.members.logs());
  REQUIRE(removed.status == 0);
  CHECK(on.members.connect()->create_task(task_of("noop")));
}

TEST_CASE("a member whose state differs ends by itself, says what to do, and is a healthy member after that") {
  cluster members(3);
  const auto connection = members.connect();
  std::vector<task_id> ids;
  const auto create = [&] {
    const auto made = connection->create_task(task_of("noop"));
    if (!made) FAIL(to_string(made.failure()) << members.logs());
    ids.push_back(made->id);
  };
  create();
  const std::size_t wrong = (members.wait_leader() + 1) % 3;
  const std::string advice = "hivectl cluster replace " + std::to_string(members.node_id(wrong));
  members.wait_caught_up({0, 1, 2});
  REQUIRE(members.stop(wrong) == 0);
  damage(members.data_folder(wrong), ids.front());
  members.start(wrong);
  REQUIRE(connection->cancel_task(ids.front()));
  for (std::uint64_t i = 0; i < replication::state_check::interval; ++i) create();

  const int status = members.hived(wrong).wait(20s);
  const std::string log = members.hived(wrong).output();
  INFO(log);
  CHECK(status == 30);
  CHECK(log.find("the state of this node is wrong: ") != std::string::npos);
  CHECK(log.find(advice) != std::string::npos);
  CHECK(members.running().size() == 2);
  CHECK_THROWS(members.start(wrong));
  CHECK(members.hived(wrong).wait(10s) == 20);
  const std::string refusal = members.hived(wrong).output().substr(log.size());  // the file keeps earlier starts
  CHECK_THAT(refusal, Catch::Contains("data_loss") && Catch::Contains(advice));

  members.wipe(wrong);
  members.start(wrong);
  const auto is_new = [&] {
    return members.ctl({"cluster", "status"}).output.find("is not the one that the cluster knows") != std::string::npos;
  };
  CHECK(eventually(is_new));
  const auto replaced = members.ctl({"cluster", "replace", std::to_string(members.node_id(wrong)), "--for", "60s"});
  INFO(replaced.output);
  REQUIRE(replaced.status == 0);
  members.wait_caught_up({0, 1, 2});
  for (std::uint64_t i = 0; i < replication::state_check::interval; ++i) create();
  members.wait_caught_up({0, 1, 2});
  const auto stored = members.connect_to(wrong)->get_tasks(ids, {false, false});
  REQUIRE(stored);
  CHECK(std::all_of(stored->begin(), stored->end(), [](const auto& one) { return one.has_value(); }));
  CHECK(members.running().size() == 3);
  CHECK(members.logs().find("states of the members differ") != std::string::npos);
}
