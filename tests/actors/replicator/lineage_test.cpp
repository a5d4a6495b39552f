// What keeps clusters of one name apart, and the work of a node from being replaced.
#include "replication/members/lineage.hpp"
#include "actors/replicator/member_store.hpp"
#include "tests/actors/replicator/cluster_fixture.hpp"

namespace hive {
namespace {

using std::chrono::milliseconds;
using test::cluster_fixture;

struct lineage_fixture : cluster_fixture {
  void init(std::uint64_t id) {
    prepare(id);
    start(id);
    v1::ChangeClusterRequest request;
    request.mutable_init();
    REQUIRE(change(id, request));
    advance(milliseconds(3000));
    REQUIRE(members.at(id).context->cluster->leadership().is_leader());
  }
  result<v1::ChangeClusterResponse> add(std::uint64_t to, std::uint64_t id) {
    v1::ChangeClusterRequest request;
    request.mutable_add()->set_node_id(id);
    request.mutable_add()->set_endpoint(endpoint(id));
    return change(to, request);
  }
  std::uint64_t lineage(std::uint64_t id) {
    const auto found = standing_of(*members.at(id).store);
    REQUIRE(found);
    return found->lineage;
  }
  /// What node `from` is told by node `to`; empty: it is let in.
  std::string hello(std::uint64_t from, std::uint64_t to) {
    v1::PeerHelloRequest request;
    request.set_cluster("test");
    request.set_node_id(from);
    request.set_endpoint(endpoint(from));
    request.set_receiver_id(to);
    request.set_rules_level(core::rules_level_max);
    request.set_lineage(lineage(from));
    *request.mutable_standing() = members.at(from).network->standing();
    const auto answer = std::make_shared<std::optional<std::string>>();
    system.spawn([answer, request, receiver = members.at(to).runtime->member()](caf::event_based_actor* self) {
      self->request(receiver, caf::infinite, request)
          .then([answer](const v1::PeerHelloResponse&, const caf::strong_actor_ptr&) { *answer = ""; },
                [answer](const caf::error& failure) { *answer = to_error(failure).message; });
    });
    settle();
    REQUIRE(*answer);
    return **answer;
  }
};

}  // namespace

TEST_CASE_METHOD(lineage_fixture,
                 "founders that name each other have one lineage, other clusters of the name have others") {
  found(3);
  await_leader();
  const auto common = lineage(1);
  CHECK(common != 0);
  CHECK(lineage(2) == common);
  CHECK(lineage(3) == common);
  init(4);
  init(5);
  CHECK(lineage(4) != common);
  CHECK(lineage(4) != lineage(5));
  CHECK(hello(1, 2).empty());
  CHECK(hello(4, 5).find("created or recovered separately") != std::string::npos);
  CHECK(hello(5, 1).find("created or recovered separately") != std::string::npos);
}

TEST_CASE_METHOD(lineage_fixture, "a stranger that said hello once and is not reached is forgotten after a minute") {
  init(1);
  v1::PeerHelloRequest request;
  request.set_cluster("test");
  request.set_node_id(9);
  request.set_endpoint(endpoint(9));
  request.set_receiver_id(1);
  request.set_rules_level(core::rules_level_max);
  request.mutable_standing()->set_folder(5);
  bool is_answered = false;
  system.spawn([&is_answered, request, receiver = members.at(1).runtime->member()](caf::event_based_actor* self) {
    self->request(receiver, caf::infinite, request)
        .then([&is_answered](const v1::PeerHelloResponse&, const caf::strong_actor_ptr&) { is_answered = true; });
  });
  advance(milliseconds(1000));
  CHECK(is_answered);
  CHECK(members.at(1).network->reaches(9));
  advance(milliseconds(61'000));
  CHECK_FALSE(members.at(1).network->reaches(9));
}

TEST_CASE_METHOD(lineage_fixture, "founders found their cluster once all have said that they are new") {
  std::vector<std::string> peers;
  for (std::uint64_t id = 1; id <= 3; ++id) peers.push_back(std::to_string(id) + "=" + endpoint(id));
  for (std::uint64_t id = 1; id <= 3; ++id) prepare(id).context->config.cluster.peers = peers;
  start(1);
  start(2);
  advance(milliseconds(5000));
  for (std::uint64_t id = 1; id <= 2; ++id) {
    CHECK(status(id).role() == "waiting");
    CHECK(status(id).waits_for().find("missing: node 3") != std::string::npos);
    CHECK(lineage(id) == 0);
  }
  start(3);
  await_leader();
  CHECK(lineage(1) != 0);
  CHECK(lineage(1) == lineage(3));
  const auto told = status(1);
  for (const auto& one : told.members()) CHECK(one.refusal().empty());
}

TEST_CASE_METHOD(lineage_fixture, "founders begin one cluster only, whichever of them loses its disk right after") {
  // The first one founds it with the others' consent; one of them has not heard of that when it is cut off.
  const std::uint64_t lost = GENERATE(1U, 2U, 3U);
  std::vector<std::string> peers;
  for (std::uint64_t id = 1; id <= 3; ++id) peers.push_back(std::to_string(id) + "=" + endpoint(id));
  for (std::uint64_t id = 1; id <= 3; ++id) prepare(id).context->config.cluster.peers = peers;
  for (std::uint64_t id = 1; id <= 3; ++id) start(id);
  const auto with_log = [&] {
    std::set<std::uint64_t> found;
    for (std::uint64_t id = 1; id <= 3; ++id) {
      if (lineage(id) != 0) found.insert(id);
    }
    return found;
  };
  for (int i = 0; i < 10'000 && with_log().empty(); ++i) advance(milliseconds(1));
  const auto first = with_log();
  REQUIRE_FALSE(first.empty());
  CAPTURE(lost, first);
  const std::uint64_t common = lineage(*first.begin());
  stop(lost);
  members.at(lost).folder = std::make_unique<test::temporary_folder>();
  prepare(lost).context->config.cluster.peers = peers;
  for (const std::uint64_t id : first) {
    for (std::uint64_t other = 1; other <= 3; ++other) cut(id, other);
  }
  start(lost);
  advance(milliseconds(10'000));
  for (std::uint64_t id = 1; id <= 3; ++id) CHECK((lineage(id) == 0 || lineage(id) == common));
  CHECK(lineage(lost) == 0);
  heal();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    for (std::uint64_t other = 1; other <= 3; ++other) {
      if (id != other) members.at(id).network->reconnect(other);
    }
  }
  advance(milliseconds(10'000));
  for (std::uint64_t id = 1; id <= 3; ++id) CHECK((lineage(id) == 0 || lineage(id) == common));
}

TEST_CASE_METHOD(lineage_fixture, "two clusters of one name are not merged by adding one to the other") {
  init(1);
  init(2);
  const auto first = create(1, 3);
  const auto other = create(2, 4);
  REQUIRE(first);
  REQUIRE(other);
  REQUIRE(add(1, 2));  // a stand-by that is not reached
  advance(milliseconds(5000));
  CHECK(leaders() == std::set<std::uint64_t>{1, 2});
  CHECK_FALSE(get(1, other->items(3).task_id()));
  CHECK(get(2, other->items(3).task_id()));
}

TEST_CASE_METHOD(lineage_fixture, "a member that was added is of the lineage of its cluster, also after a restart") {
  init(1);
  prepare(2);
  start(2);
  CHECK(lineage(2) == 0);
  CHECK(hello(1, 2).empty());
  REQUIRE(add(1, 2));
  REQUIRE(create(1, 3));
  advance(milliseconds(5000));
  CHECK(lineage(2) == lineage(1));
  // A node of another lineage is refused at once, and not only after a restart.
  init(3);
  CHECK(hello(3, 2).find("created or recovered separately") != std::string::npos);
  stop(2);
  start(2);
  CHECK(lineage(2) == lineage(1));
  CHECK(hello(2, 1).empty());
}

TEST_CASE_METHOD(lineage_fixture, "a member whose folder was emptied does not begin a cluster of its own") {
  init(1);
  prepare(2);
  start(2);
  REQUIRE(add(1, 2));
  REQUIRE(create(1, 3));
  advance(milliseconds(5000));
  CHECK(lineage(2) == lineage(1));
  stop(2);
  members.at(2).folder = std::make_unique<test::temporary_folder>();
  prepare(2);
  start(2);
  advance(milliseconds(1000));
  v1::ChangeClusterRequest request;
  request.mutable_init();
  const auto refused = change(2, request);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().message.find("hivectl cluster replace 2") != std::string::npos);
  CHECK(leaders() == std::set<std::uint64_t>{1});
}

TEST_CASE_METHOD(lineage_fixture, "a recovered node and what is left of its old cluster do not mix") {
  found(3);
  await_leader();
  const auto before = lineage(1);
  stop(1);
  {
    const auto store = persistence::store::open_replaceable(options_of(1));
    REQUIRE(store);
    const auto transaction = (*store)->write();
    replication::put_lineage(*transaction, 77);
    REQUIRE(transaction->commit());
  }
  start(1);
  CHECK(lineage(1) != before);
  CHECK(hello(2, 1).find("recovered") != std::string::npos);
  CHECK(hello(1, 2).find("recovered") != std::string::npos);
}

TEST_CASE_METHOD(lineage_fixture, "a node with tasks of its own is not made a copy of others") {
  init(1);
  REQUIRE(create(1, 1));
  prepare(2);
  work_alone(2, 5);
  start(2);
  CHECK(status(2).role() == "waiting");
  CHECK(hello(1, 2).find("has its own tasks") != std::string::npos);
  REQUIRE(add(1, 2));
  advance(milliseconds(5000));
  CHECK(get(2, 281474976710661));
}

}  // namespace hive
