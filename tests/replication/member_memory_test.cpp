#include <catch2/catch.hpp>

#include "replication/members/configuration.hpp"
#include "replication/members/member_memory.hpp"
#include "tests/replication/chaos.hpp"
#include "tests/replication/lone_node.hpp"

using namespace hive::replication;           // NOLINT(google-build-using-namespace)
using namespace hive::replication::testing;  // NOLINT(google-build-using-namespace)

namespace {

/// A start of the folder 7.
member_memory start(std::uint64_t starts, term_number term, log_index last) {
  return memory_of({7, starts, 100 + starts, term, last, 2, {}});
}

/// The same, and what it acknowledged since.
member_memory acknowledged(member_memory memory, term_number term, log_index committed, log_index in_term) {
  memory.term = term;
  memory.acknowledged = committed;
  memory.acknowledged_in_term = in_term;
  return memory;
}

bool is_lost(const member_memory& one, const member_memory& other) {
  CHECK(unite(one, other) == unite(other, one));
  return unite(one, other).is_lost;
}

simulation_knobs three_nodes() {
  simulation_knobs knobs;
  knobs.options = small_options();
  return knobs;
}

void write_and_agree(simulated_cluster& cluster) {
  REQUIRE(cluster.run_for(10'000, [&] { return cluster.leader() != 0; }));
  cluster.write(cluster.leader(), 4);
  REQUIRE(cluster.run_for(10'000, [&] { return cluster.acknowledged() > 0 && cluster.is_converged(); }));
}

std::string refusal(const simulated_cluster& cluster, std::uint32_t by, std::uint32_t of) {
  for (const peer_status& one : cluster.status(by).peers) {
    if (one.who.id.value == of) return one.refusal;
  }
  return {};
}

std::string outcome(simulated_cluster& cluster, const membership_change& what) {
  const ticket asked = cluster.change(cluster.leader(), what);
  if (!cluster.run_for(20'000, [&] { return cluster.outcomes().contains(asked); })) return "no answer";
  return cluster.outcomes().at(asked);
}

void take_in_again(simulated_cluster& cluster, std::uint32_t number) {
  CHECK(outcome(cluster, {change_kind::replace, node_id{number}, {}}).empty());
  for (std::uint32_t i = 1; i <= 3; ++i) {
    if (i != number) cluster.reconnect(number, i);
  }
  CHECK(outcome(cluster, {change_kind::promote, node_id{number}, {}}).empty());
  cluster.note_replaced();
  REQUIRE(cluster.run_for(10'000, [&] { return cluster.is_converged() && cluster.is_trusting(); }));
  cluster.check_end();
  CHECK(cluster.violation().empty());
}

}  // namespace

TEST_CASE("a start that found less than was acknowledged before it has an old copy, in whatever order that is heard") {
  CHECK(is_lost(acknowledged(start(5, 3, 80), 3, 100, 100), start(6, 3, 99)));
  CHECK_FALSE(is_lost(acknowledged(start(5, 3, 80), 3, 100, 100), start(6, 3, 100)));
  // A vote counts as well.
  CHECK(is_lost(acknowledged(start(5, 3, 80), 4, 0, 0), start(6, 3, 80)));
  // It stays so, whatever it has by then.
  const auto lost = unite(acknowledged(start(5, 3, 80), 3, 100, 100), start(6, 3, 90));
  CHECK(unite(lost, start(7, 9, 500)).is_lost);
}

TEST_CASE("what was acknowledged and not committed may be taken back, but only by the leader of a later term") {
  CHECK(is_lost(acknowledged(start(5, 3, 80), 3, 90, 100), start(6, 3, 95)));
  CHECK_FALSE(is_lost(acknowledged(start(5, 3, 80), 3, 90, 100), start(6, 4, 95)));
}

TEST_CASE("a number of starts that two processes have means two folders") {
  auto twin = start(5, 3, 100);
  twin.process = 1;
  CHECK(is_lost(start(5, 3, 100), twin));
  CHECK_FALSE(is_lost(start(5, 3, 100), start(5, 3, 100)));
}

TEST_CASE("nobody is suspected by who only remembers less") {
  const auto fresh = acknowledged(start(9, 8, 400), 8, 500, 500);
  CHECK_FALSE(is_lost(fresh, acknowledged(start(5, 3, 80), 3, 100, 100)));
  CHECK(unite(fresh, acknowledged(start(5, 3, 80), 3, 100, 100)) == fresh);
}

TEST_CASE("memories survive their row, and a row that is none is found") {
  const member_memories memories{{node_id{1}, acknowledged(start(5, 3, 80), 4, 100, 120)},
                                 {node_id{3}, start(1, 0, 0)}};
  const auto read = decode_memories(encode_memories(memories));
  REQUIRE(read);
  CHECK(*read == memories);
  CHECK_FALSE(decode_memories("\x0a\xff"));
}

TEST_CASE("the folder of a member stands before its address, and what is none is an address") {
  const member one{node_id{1}, "n1:7117", member_role::voter, 0xab};
  CHECK(address_text(one) == "00000000000000ab@n1:7117");
  CHECK(member_from_text(one.id, address_text(one), one.role) == one);
  for (const char* text : {"n1:7117", "0123@n1", "00000000000000xy@n1:7117", "00000000000000ab"}) {
    const member read = member_from_text(node_id{1}, text, member_role::voter);
    CHECK(read.folder == 0);
    CHECK(read.address == text);
  }
}

TEST_CASE("a voter whose disk was emptied is refused by all, also after they were down, until it is replaced") {
  simulated_cluster cluster{1, three_nodes()};
  write_and_agree(cluster);
  const std::uint32_t lost = cluster.leader();
  cluster.wipe(lost);
  for (std::uint32_t i = 1; i <= 3; ++i) cluster.crash(i);
  for (std::uint32_t i = 1; i <= 3; ++i) cluster.restart(i);
  write_and_agree(cluster);
  for (std::uint32_t i = 1; i <= 3; ++i) {
    if (i != lost) CHECK(refusal(cluster, i, lost).find("hivectl cluster replace") != std::string::npos);
  }
  CHECK(cluster.status(lost).exclusion.find("not the one that the cluster knows") != std::string::npos);
  take_in_again(cluster, lost);
}

TEST_CASE("a voter that came back with an old disk while another was down is refused by who remembers") {
  simulated_cluster cluster{2, three_nodes()};
  write_and_agree(cluster);
  const std::uint32_t leader = cluster.leader();
  const std::uint32_t lost = leader == 1 ? 2 : 1;
  const std::uint32_t away = 6 - leader - lost;
  cluster.take_image(lost);
  cluster.crash(away);
  // Only these two have what follows.
  cluster.write(leader, 4);
  cluster.run_until(cluster.now() + 1000);
  cluster.crash(lost);
  // The one that is away would believe anything: as long as the leader is the only one that knows, it must be there.
  CHECK_FALSE(cluster.roll_back(lost));
  cluster.restart(away);
  cluster.block(leader, away);
  cluster.block(away, leader);
  CHECK_FALSE(cluster.roll_back(lost));
  cluster.unblock(leader, away);
  cluster.unblock(away, leader);
  REQUIRE(cluster.run_for(10'000, [&] { return cluster.roll_back(lost); }));
  cluster.restart(lost);
  for (std::uint32_t i = 1; i <= 3; ++i) cluster.reconnect(1 + i % 3, i);
  REQUIRE(cluster.run_for(10'000, [&] { return cluster.is_converged() && !refusal(cluster, leader, lost).empty(); }));
  write_and_agree(cluster);
  // Its old data would be refused again.
  CHECK(outcome(cluster, {change_kind::replace, node_id{lost}, {}}).find("old data") != std::string::npos);
  cluster.wipe(lost);
  cluster.restart(lost);
  cluster.run_until(cluster.now() + 500);
  // By now its folder is empty, and no copy.
  for (const std::uint32_t i : {leader, away})
    CHECK(refusal(cluster, i, lost).find("not the one that the cluster knows") != std::string::npos);
  take_in_again(cluster, lost);
}

TEST_CASE("a member that was removed or demoted while it was away learns it from the others") {
  for (const auto kind : {change_kind::remove, change_kind::demote}) {
    simulated_cluster cluster{5, three_nodes()};
    write_and_agree(cluster);
    const std::uint32_t away = cluster.leader() == 1 ? 2 : 1;
    cluster.crash(away);
    CHECK(outcome(cluster, {kind, node_id{away}, {}, true}).empty());
    cluster.restart(away);
    const auto knows = [&] {
      const driver_status told = cluster.status(away);
      return kind == change_kind::remove ? told.is_removed && !told.own_role
                                         : told.is_demoted && told.own_role == member_role::stand_by;
    };
    CHECK(cluster.run_for(10'000, knows));
    CHECK(cluster.violation().empty());
  }
}

TEST_CASE("a replacement waits for nobody, and is refused while another voter is away") {
  simulated_cluster cluster{3, three_nodes()};
  write_and_agree(cluster);
  const std::uint32_t leader = cluster.leader();
  const std::uint32_t lost = leader == 1 ? 2 : 1;
  CHECK(outcome(cluster, {change_kind::replace, node_id{lost}, {}}).find("old data") != std::string::npos);
  cluster.wipe(lost);
  cluster.restart(lost);
  cluster.run_until(cluster.now() + 500);
  cluster.crash(6 - leader - lost);
  cluster.run_until(cluster.now() + 100);
  const auto away = outcome(cluster, {change_kind::replace, node_id{lost}, {}});
  CHECK((away.find("is unreachable") != std::string::npos || away.find("not_leader") == 0));
}

TEST_CASE("data of a version that knew no folders learns them, and then finds who lost its own") {
  auto knobs = three_nodes();
  knobs.knows_folders = false;
  simulated_cluster cluster{4, knobs};
  write_and_agree(cluster);
  const auto all_known = [&] {
    for (std::uint32_t i = 1; i <= 3; ++i) {
      for (const member& one : cluster.status(i).members.members) {
        if (one.folder != cluster.node(static_cast<std::uint32_t>(one.id.value)).disk.folder) return false;
      }
    }
    return true;
  };
  REQUIRE(cluster.run_for(10'000, all_known));
  const std::uint32_t lost = cluster.leader();
  cluster.wipe(lost);
  cluster.restart(lost);
  write_and_agree(cluster);
  CHECK_FALSE(refusal(cluster, cluster.leader(), lost).empty());
  take_in_again(cluster, lost);
}

namespace {

/// With a data folder of its own, so that it remembers others and is remembered.
driver_options with_folder() {
  driver_options options = small_options();
  options.standing = {9, 1, 1, 1, 2, 0, {}};
  return options;
}

hive::result<void> meet_second(lone_node& node, std::uint64_t starts, log_index last) {
  hive::result<void> met;
  node.cycle([&](driver& one) { met = one.meet(node_id{2}, {7, starts, 100 + starts, 1, last, 2, node.members}); });
  return met;
}

std::string refusal_of_second(const lone_node& node) {
  for (const peer_status& one : node.engine->status().peers) {
    if (one.who.id == node_id{2}) return one.refusal;
  }
  return "it is no member";
}

}  // namespace

TEST_CASE("a start that was heard of is remembered, though the library starts anew before it is stored") {
  // No voter by its own log: it votes as one all the same, for which the library starts anew.
  lone_node node{4, 3, with_folder()};
  node.now += node.options.heartbeat_ms;
  CHECK(meet_second(node, 5, 2));
  CHECK(node.disk.log->load().memories[node_id{2}].starts == 5);
  // Not worth a write of its own yet.
  CHECK(meet_second(node, 6, 3));
  CHECK(node.disk.log->load().memories[node_id{2}].starts == 5);
  const auto votes = messages_of<vote_result>(node.hear(2, vote_request{2, 3, 1, false, false}));
  REQUIRE(votes.size() == 1);
  CHECK(votes[0].is_granted);
  // In its sixth start, not before it.
  node.hear(2, append_entries{2, 2, 1, 2, {}});
  CHECK(node.engine->memories().at(node_id{2}).starts == 6);
  CHECK(meet_second(node, 6, 3));
}

TEST_CASE("a leader that learns that its folder is an old copy leads no longer, and says so to who waits") {
  lone_node node{1, 3, with_folder()};
  node.lead();
  REQUIRE(node.engine->is_leader());
  node.cycle([](driver& one) { CHECK(one.submit(ticket{1}, {write_command(1, 1)})); });
  member_memory lost = start(1, 1, 2);
  lost.folder = 9;
  lost.is_lost = true;
  node.hear(2, peer_news{0, {}, {{node_id{1}, lost}}});
  CHECK_FALSE(node.engine->status().exclusion.empty());
  const effects out = node.pass(3ULL * node.options.election_ms);
  CHECK_FALSE(node.engine->is_leader());
  REQUIRE(out.completions.size() == 1);
  CHECK(out.completions[0].is_outcome_unknown);
  // Nor does it stand again.
  CHECK(messages_of<vote_request>(out).empty());
}

TEST_CASE("a member that started anew and was met by others first is not taken for an old copy") {
  const bool closes_before = GENERATE(true, false);
  lone_node node{1, 3, with_folder()};
  CHECK(meet_second(node, 5, 2));
  const auto close = [](driver& one) { one.close_link(node_id{2}); };
  if (closes_before) node.cycle(close);
  node.hear(3, peer_news{0, {}, {{node_id{2}, start(6, 1, 2)}}});
  if (!closes_before) node.cycle(close);
  CHECK(refusal_of_second(node).empty());
  // Who comes with fewer starts than are known is one.
  CHECK_FALSE(meet_second(node, 5, 2));
  CHECK(refusal_of_second(node).find("older than what it acknowledged") != std::string::npos);
  CHECK(meet_second(node, 6, 2));
  CHECK(refusal_of_second(node).empty());
}

TEST_CASE("the last word of a process that is gone does not count against the one that is linked") {
  lone_node node{1, 3, with_folder()};
  CHECK(meet_second(node, 6, 2));
  CHECK_FALSE(meet_second(node, 5, 2));
  CHECK(refusal_of_second(node).empty());
  // Once nobody is linked it may be an old copy that says so.
  node.cycle([](driver& one) { one.close_link(node_id{2}); });
  CHECK_FALSE(meet_second(node, 5, 2));
  CHECK(refusal_of_second(node).find("older than what it acknowledged") != std::string::npos);
}
