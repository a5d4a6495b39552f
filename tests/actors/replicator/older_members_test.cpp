// Members beside others of earlier releases, during a rolling upgrade.
#include "core/machine/logged_entry.hpp"
#include "core/tables/keys.hpp"
#include "migration/conversion.hpp"
#include "tests/actors/replicator/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using std::chrono::seconds;

namespace {

struct upgraded_cluster : cluster_fixture {
  /// A member that says that it knows only the previous release's level, so that the leader raises it no further.
  member& prepare_at_previous_level(std::uint64_t id) {
    member& node = prepare(id);
    node.rules_level_max = core::rules_level_min;
    node.context->on_actor_ended = [this, id](const std::string& actor, const std::string& why) {
      ended[id] = actor + ": " + why;
    };
    return node;
  }
  /// Returns the leader.
  std::uint64_t found_at_previous_level() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      prepare_at_previous_level(id).context->config.cluster.peers = {"1=" + endpoint(1), "2=" + endpoint(2),
                                                                     "3=" + endpoint(3)};
      start(id);
    }
    const std::uint64_t leader = await_leader();
    REQUIRE(create(leader, 1));
    advance(seconds{1});
    REQUIRE(status(leader).rules_level() == core::rules_level_min);
    return leader;
  }
  std::uint64_t create_plan(std::uint64_t leader) {
    v1::CreatePlanRequest request;
    v1::PlanStepSpec& step = *request.mutable_document()->add_steps();
    step.set_name("a");
    step.mutable_task()->set_type("noop");
    return call<v1::CreatePlanResponse>(plans(leader), request).value().plan_id();
  }
  /// Stops the member.
  bool converts_at_next_start(std::uint64_t id) {
    stop(id);
    return migration::is_old(*persistence::store::open(options_of(id)).value()->write());
  }
  /// Why `to` refuses member 2 if that greets it with these levels.
  std::optional<error> refusal_of_hello(std::uint64_t to, std::uint32_t level, std::uint32_t level_max) {
    auto request = members.at(2).network->greeting(to);
    request.set_version("0.9");
    request.set_rules_level(level);
    request.set_rules_level_max(level_max);
    std::optional<error> refusal;
    system.spawn([&refusal, request, receiver = members.at(to).runtime->member()](caf::event_based_actor* self) {
      self->request(receiver, caf::infinite, request)
          .then([](const v1::PeerHelloResponse&, const caf::strong_actor_ptr&) {},
                [&refusal](const caf::error& failure) { refusal = to_error(failure); });
    });
    settle();
    return refusal;
  }

  std::map<std::uint64_t, std::string> ended;
};

/// A leader of release 1.4.0 logs a plan without flags as it gets it. Today's leader would set them.
void make_plans_old(v1::PeerMessage& message) {
  if (!message.has_append_entries()) return;
  for (v1::LogEntry& entry : *message.mutable_append_entries()->mutable_entries()) {
    if (entry.type() != v1::LOG_ENTRY_TYPE_COMMAND) continue;
    v1::CommandBatch batch = core::read_logged_entry(0, entry.payload());
    for (v1::Command& command : *batch.mutable_commands()) {
      if (command.has_create_plan())
        command.mutable_create_plan()->mutable_begin()->mutable_document()->clear_has_guarded_inputs();
    }
    entry.set_payload(entry.payload().substr(0, core::entry_head_bytes) + batch.SerializeAsString());
  }
}

}  // namespace

TEST_CASE_METHOD(upgraded_cluster, "a member ends before it applies an entry with an old plan") {
  const std::uint64_t leader = found_at_previous_level();
  const std::uint64_t follower = leader % 3 + 1;
  const auto stored_plans = [&] { return members.at(follower).store->read()->size(core::table::plan); };
  create_plan(leader);
  advance(seconds{1});
  REQUIRE(stored_plans() == 1);
  REQUIRE(ended.empty());

  members.at(leader).before_send = make_plans_old;
  const std::string entry = "entry " + std::to_string(status(leader).commit_index() + 1) + " of the log";
  create_plan(leader);
  advance(seconds{1});
  CHECK(stored_plans() == 1);
  CHECK(ended[follower] == "replicator: " + to_string(needs_conversion(entry)));
  CHECK(converts_at_next_start(follower));
}

TEST_CASE_METHOD(upgraded_cluster, "a member ends once it has installed a snapshot with an old plan") {
  const bool is_old = GENERATE(false, true);
  const bool does_swap_fail = GENERATE(false, true);
  const std::uint64_t leader = found_at_previous_level();
  const std::uint64_t plan = create_plan(leader);
  if (is_old) {
    const auto change = members.at(leader).store->write();
    v1::PlanSpec spec;
    REQUIRE(spec.ParseFromString(std::string{change->get(core::table::plan, core::key{}.u64(plan)).value()}));
    spec.clear_has_guarded_inputs();
    change->put(core::table::plan, core::key{}.u64(plan), spec.SerializeAsString());
    REQUIRE(change->commit());
  }
  prepare_at_previous_level(4);
  start(4);
  failing_store& store = *members.at(4).used_store;
  // The copy is in place, and cannot be opened yet.
  if (does_swap_fail) store.before_replace = [&](const std::filesystem::path&) { store.fails = true; };
  v1::ChangeClusterRequest add;
  add.mutable_add()->set_node_id(4);
  add.mutable_add()->set_endpoint(endpoint(4));
  REQUIRE(change(leader, add));
  advance(seconds{3});
  REQUIRE(store.fails == does_swap_fail);
  store.fails = false;
  store.before_replace = {};
  advance(seconds{3});
  REQUIRE(members.at(4).store->read()->size(core::table::plan) == 1);
  CHECK(ended[4] == (is_old ? "replicator: " + to_string(needs_conversion("the leader's state")) : ""));
  CHECK(converts_at_next_start(4) == is_old);
}

TEST_CASE_METHOD(upgraded_cluster, "a peer that knows only rules level 22 is refused, even by a new member") {
  found_at_previous_level();
  prepare(4);
  start(4);
  REQUIRE(status(4).rules_level() == 0);
  const std::uint64_t receiver = GENERATE(1U, 4U);
  const auto refusal = refusal_of_hello(receiver, GENERATE(0U, 22U), 22);
  REQUIRE(refusal);
  CHECK(refusal->code == errc::failed_precondition);
  CHECK(refusal->field == "rules_level");
  CHECK_THAT(refusal->message, Catch::Contains("does not support rules level 23") && Catch::Contains("upgrade it"));
  CHECK_FALSE(refusal_of_hello(receiver, 23, 23));
}

TEST_CASE_METHOD(upgraded_cluster, "a node that does not know the rules that apply is refused, and told so") {
  found(3);
  REQUIRE(create(await_leader(), 1));
  advance(seconds{1});
  const auto older = refusal_of_hello(1, core::rules_level_min, 0);
  REQUIRE(older);
  CHECK(older->code == errc::failed_precondition);
  CHECK(older->field == "rules_level");
  CHECK_THAT(older->message, Catch::Contains("upgrade it"));
  const auto newer = refusal_of_hello(1, core::rules_level_max + 1, core::rules_level_max + 1);
  REQUIRE(newer);
  CHECK_THAT(newer->message, Catch::StartsWith("node 1 has version") && Catch::EndsWith("upgrade it"));
  // It knows more, and goes by what is here.
  CHECK_FALSE(refusal_of_hello(1, core::rules_level_min, core::rules_level_max + 1));
}
