// Members whose tables were changed behind their backs, as by a damaged disk or memory.
#include "replication/members/state_check.hpp"

#include "core/tables/keys.hpp"
#include "tests/actors/replicator/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using std::chrono::milliseconds;

namespace {

struct damaged_cluster : cluster_fixture {
  /// Stops the node and changes the status of a task in its tables.
  void damage(std::uint64_t id, std::uint64_t task) {
    advance(milliseconds(300));  // until it has applied the task
    stop(id);
    auto store = persistence::store::open(options_of(id));
    REQUIRE(store);
    const auto change = (*store)->write();
    v1::TaskStatus status;
    REQUIRE(status.ParseFromString(std::string{change->get(core::table::task_status, core::key{}.u64(task)).value()}));
    status.set_created_unix_ms(status.created_unix_ms() + 1);
    change->put(core::table::task_status, core::key{}.u64(task), status.SerializeAsString());
    REQUIRE(change->commit());
  }
  /// Writes the task anew.
  void cancel(std::uint64_t task) {
    v1::CancelTasksRequest request;
    request.add_task_ids(task);
    REQUIRE(call<v1::CancelTasksResponse>(tasks(await_leader()), request));
  }
  /// The same, and goes on until all have compared their states.
  void work_on(std::uint64_t task) {
    cancel(task);
    for (std::uint64_t i = 0; i < replication::state_check::interval; ++i) REQUIRE(create(await_leader(), 1));
    advance(milliseconds(1000));
  }
  void note_ends() {
    for (auto& [id, node] : members) {
      node.context->on_actor_ended = [this, member_id = id](const std::string& actor, const std::string& why) {
        ended[member_id] = actor + ": " + why;
      };
    }
  }

  std::map<std::uint64_t, std::string> ended;
};

}  // namespace

TEST_CASE_METHOD(damaged_cluster,
                 "a member whose state most others contradict ends, and does not start with it again") {
  const bool does_it_lead = GENERATE(false, true);
  found(3);
  const auto task = create(await_leader(), 1)->items(0).task_id();
  const std::uint64_t wrong = await_leader() % 3 + 1;
  damage(wrong, task);
  note_ends();
  start(wrong);
  if (does_it_lead) {
    v1::ChangeClusterRequest transfer;
    transfer.mutable_transfer()->set_node_id(wrong);
    advance(milliseconds(1000));  // until it has caught up
    const auto handed_over = change(await_leader(), transfer);
    if (!handed_over) FAIL(to_string(handed_over.failure()));
    REQUIRE(await_leader() == wrong);
  }
  work_on(task);
  REQUIRE(ended.size() == 1);
  const std::string advice = "hivectl cluster replace " + std::to_string(wrong);
  CHECK(ended[wrong].find("replicator: data_loss: ") == 0);
  CHECK(ended[wrong].find(advice) != std::string::npos);
  stop(wrong);
  CHECK(await_leader() != wrong);
  REQUIRE(create(await_leader(), 1));

  const auto store = persistence::store::open(options_of(wrong));
  REQUIRE(store);
  const auto refused = prepare_member(**store, members.at(wrong).context->config, 1);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::data_loss);
  CHECK(refused.failure().message.find(advice) != std::string::npos);
}

TEST_CASE_METHOD(damaged_cluster, "members of whose states none has a majority change nothing until one is chosen") {
  metrics::node_probe probe("test");
  found(2);
  const auto task = create(await_leader(), 1)->items(0).task_id();
  damage(2, task);
  note_ends();
  members.at(1).context->probe = &probe;
  start(2);
  CHECK(probe.text().find("hive_replication_states_differ 0") != std::string::npos);
  cancel(task);
  const std::uint64_t leader = await_leader();
  auto made = create(leader, 1);
  for (std::uint64_t i = 0; made && i < 2 * replication::state_check::interval; ++i) {
    advance(milliseconds(10));
    made = create(leader, 1);
  }
  REQUIRE_FALSE(made);
  CHECK(made.failure().code == errc::unavailable);
  CHECK_THAT(made.failure().message, Catch::Contains("none has a majority"));
  advance(milliseconds(1000));
  CHECK(ended.empty());
  CHECK(get(leader, task));
  CHECK(probe.text().find("hive_replication_states_differ 1") != std::string::npos);

  v1::ChangeClusterRequest remove;
  remove.mutable_remove()->set_node_id(3 - leader);
  remove.mutable_remove()->set_is_forced(true);
  REQUIRE(change(leader, remove));
  CHECK(create(leader, 1));
  stop(1);  // it uses the probe
}

TEST_CASE_METHOD(damaged_cluster,
                 "a follower on which a rule fails that did not on the leader ends, and the others go on") {
  found(3);
  const std::uint64_t leader = await_leader();
  const std::uint64_t wrong = leader % 3 + 1;
  stop(wrong);
  note_ends();
  start(wrong);
  for (auto& [id, node] : members) node.used_store->knows_poison = id == wrong;
  const auto made = create(leader, 1, "poison");
  REQUIRE(made);
  CHECK(is_ok(made->items(0).status()));
  advance(milliseconds(1000));
  REQUIRE(ended.size() == 1);
  CHECK_THAT(ended[wrong], Catch::StartsWith("replicator: data_loss: entry ") && Catch::Contains("thrown by the test"));
  CHECK(create(leader, 1));
  // Nothing of the entry is left there, so that a program without the fault goes on from it.
  stop(wrong);
  start(wrong, [&] { members.at(wrong).used_store->knows_poison = false; });
  advance(milliseconds(1000));
  check_same_state();
}
