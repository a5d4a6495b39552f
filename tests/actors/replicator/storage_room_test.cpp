// What the node does by itself must not use up the room of any member, or history would be purged early.
#include <fstream>

#include "actors/context/storage_watch.hpp"
#include "tests/actors/replicator/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using std::chrono::seconds;

TEST_CASE_METHOD(cluster_fixture, "each look measures the size at which a node purges") {
  constexpr std::uint64_t mib = 1ULL << 20U;
  found(1);
  await_leader();
  const member& node = members.at(1);
  storage_watch watch(node.context);
  const auto threshold_after = [&](std::uint64_t free_mib) {
    node.used_store->disk_free_bytes = free_mib * mib;
    watch.look();
    return node.context->purge_above_bytes.load();
  };
  REQUIRE(node.store->checkpoint());
  const std::uint64_t before = threshold_after(8);
  CHECK(threshold_after(4) < before - mib);
}

TEST_CASE_METHOD(cluster_fixture, "members that have not reported their room cause no purge at once") {
  found(3);
  const std::uint64_t leader = await_leader();
  for (auto& [id, node] : members) {
    if (id == leader) continue;
    node.before_send = [](v1::PeerMessage& message) {
      message.clear_room_bytes();
      message.clear_disk_room_bytes();
      message.clear_commit_us();
    };
  }
  const member& leading = members.at(leader);
  leading.used_store->disk_free_bytes = 0;
  advance(std::chrono::milliseconds{600});  // before it may hand over
  const auto thresholds = leading.context->quorum_thresholds.get();
  REQUIRE(thresholds);
  CHECK(thresholds->at_once_bytes == UINT64_MAX);
}

TEST_CASE_METHOD(cluster_fixture, "a member shows the reports of those that it hears from, and no outdated ones") {
  found(3);
  const std::uint64_t first = await_leader();
  const std::uint64_t second = first % 3 + 1;
  const std::uint64_t third = second % 3 + 1;
  const auto expiry_seen_by = [&](std::uint64_t node) {
    return status(node).members(static_cast<int>(first) - 1).certificate_expiry_unix_ms();
  };
  members.at(first).context->certificate_expiry_unix_s = 7;
  advance(seconds{2});
  CHECK(expiry_seen_by(third) == 7'000);

  v1::ChangeClusterRequest transfer;
  transfer.mutable_transfer()->set_node_id(second);
  REQUIRE(change(first, transfer));
  members.at(first).context->certificate_expiry_unix_s = 9;
  advance(seconds{2});
  CHECK(expiry_seen_by(second) == 9'000);
  CHECK(expiry_seen_by(third) == 0);
}
