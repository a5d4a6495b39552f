#include "actors/node/notices.hpp"

#include <catch2/catch.hpp>

#include "tests/actors/fixture.hpp"

namespace hive {
namespace {

/// A healthy node on a disk of 100 GiB.
struct notices_fixture {
  using lines = std::vector<std::string>;
  static constexpr std::uint64_t one_gib = 1ULL << 30U;
  static constexpr std::int64_t one_day = 86'400'000;
  static constexpr std::int64_t today = 1'000 * one_day;

  notices_fixture() {
    status.set_now_unix_ms(today);
    status.set_data_dir("/data");
    status.set_storage_map_bytes(200 * one_gib);
    status.set_storage_room_bytes(100 * one_gib);
    status.set_storage_limit_bytes(99 * one_gib);
    status.set_storage_purge_bytes(85 * one_gib);
    status.set_storage_used_bytes(one_gib);
    facts.two_databases_bytes = 42 * one_gib;
  }

  /// The kind and the command of each notice, with "!" if it is urgent.
  [[nodiscard]] lines shown() const {
    lines all;
    for (const auto& one : operator_notices(status, cluster, facts))
      all.push_back(one.kind() + (one.is_urgent() ? "! " : ": ") + one.command());
    return all;
  }
  [[nodiscard]] std::string first_text() const { return operator_notices(status, cluster, facts).at(0).text(); }

  v1::StatusResponse status;
  v1::ClusterStatusResponse cluster;
  notice_facts facts;
};

}  // namespace

TEST_CASE_METHOD(notices_fixture, "the notice about room grows urgent, and names what limits the room") {
  CHECK(shown().empty());
  status.mutable_history()->set_keyed_since_unix_ms(today - one_day);
  status.set_storage_used_bytes(85 * one_gib);
  CHECK(shown() == lines{"room: hivectl task purge --state completed,canceled --finished-before 12h"});
  CHECK_THAT(first_text(), Catch::Contains("85%") && Catch::Contains("Add disk space"));
  status.mutable_history()->set_is_cut_short(true);
  CHECK(shown() == lines{"history: hivectl queue list"});
  status.set_storage_used_bytes(96 * one_gib);
  CHECK(shown().at(0) == "room! hivectl task purge --state completed,canceled --finished-before 12h");
  status.set_is_storage_full(true);
  status.set_storage_map_bytes(100 * one_gib);
  CHECK_THAT(first_text(), Catch::Contains("is full") && Catch::Contains("storage.map_bytes_max"));
}

TEST_CASE_METHOD(notices_fixture, "a failing readiness check is an urgent notice, unless it is intended") {
  health_signs& signs = facts.health.emplace();
  signs.status.set_role("standalone");
  CHECK(shown().empty());
  signs.write_age = std::chrono::seconds{7};
  CHECK(shown() == lines{"node! dmesg"});
  CHECK(first_text() ==
        "This node is not ready: a disk write has been pending for 7 s. Check the disk that holds /data.");
  for (const node_stage stage : {node_stage::starting, node_stage::stopping}) {
    signs.stage = stage;
    CHECK(shown().empty());
  }
  signs = {};
  cluster.set_node_id(1);
  signs.status.set_role("removed");
  CHECK(shown() == lines{"node! hivectl cluster status"});
  signs.status.set_role("stand_by");
  signs.status.set_is_demoted(true);
  CHECK(shown().empty());
}

TEST_CASE_METHOD(notices_fixture, "a full disk and a lost leader get one notice each, and hide no hung disk") {
  cluster.set_node_id(1);
  cluster.set_term(2);
  cluster.set_role("follower");
  cluster.add_members()->set_is_linked(true);
  status.set_is_storage_full(true);
  facts.two_databases_bytes = 100 * one_gib;
  health_signs& signs = facts.health.emplace();
  signs.status = cluster;
  signs.storage_trouble = "the storage is full";
  CHECK(shown() == lines{"member! hivectl cluster status", "room! df -h /data"});
  signs.report_age = std::chrono::minutes{1};
  CHECK(shown() == lines{"node! dmesg", "member! hivectl cluster status", "room! df -h /data"});
}

TEST_CASE_METHOD(notices_fixture, "a mostly empty file gets a notice whose command quotes the folder") {
  status.set_data_dir("/my data");
  facts.file_bytes = 2 * one_gib;
  CHECK(shown().empty());
  facts.file_bytes = 4 * one_gib;
  CHECK(shown() == lines{"room: hivectl storage compact --data-dir '/my data'"});
}

TEST_CASE_METHOD(notices_fixture, "what a conversion has to say is shown for a day") {
  facts.conversion = {today - one_day, "The upgrade has applied the last 2 commands."};
  CHECK(shown() == lines{"upgrade: hivectl task list"});
  CHECK(first_text() == facts.conversion.text);
  --facts.conversion.time_unix_ms;
  CHECK(shown().empty());
}

TEST_CASE("a node's status has the notice that its conversion has stored") {
  test::node_fixture node;
  const auto change = node.store.write();
  core::put_conversion_notice(*change, {node.now_unix_ms(), "Tasks may run again."});
  REQUIRE(change->commit());
  node.start();
  const auto status =
      node.ask<v1::StatusResponse>(caf::actor_cast<caf::actor>(node.runtime->front()), v1::StatusRequest{});
  REQUIRE(status);
  const auto notice = std::ranges::find(status->notices(), "upgrade", [](const auto& one) { return one.kind(); });
  REQUIRE(notice != status->notices().end());
  CHECK(notice->text() == "Tasks may run again.");
}

TEST_CASE_METHOD(notices_fixture, "a backup ends the notices about a missing backup and an ended copy") {
  status.mutable_history()->set_events_since_unix_ms(today - 3 * one_day);
  CHECK(first_text() == "This node knows of no backup.");
  status.set_last_backup_unix_ms(today - 3 * one_day);
  CHECK(first_text() == "The last backup is 3d old.");
  facts.copy_ended_unix_ms = today - 1'000;
  CHECK(shown() == lines{"room! hivectl backup hive.backup", "backup: hivectl backup hive.backup"});
  status.set_last_backup_unix_ms(today);
  CHECK(shown().empty());
}

TEST_CASE_METHOD(notices_fixture, "a certificate gets a notice for three weeks, which comes first once it is urgent") {
  status.set_certificate_expiry_unix_ms(today + 22 * one_day);
  CHECK(shown().empty());
  status.set_storage_used_bytes(85 * one_gib);
  status.set_certificate_expiry_unix_ms(today + 20 * one_day);
  CHECK(shown().at(1) == "certificate: hivectl tls rotate");
  status.set_certificate_expiry_unix_ms(today - 1);
  CHECK(shown().at(0) == "certificate! hivectl tls rotate");
  CHECK_THAT(first_text(), Catch::Contains("has expired"));
}

TEST_CASE_METHOD(notices_fixture, "a member gets one notice, for its worst trouble") {
  cluster.set_node_id(1);
  v1::ClusterMember& member = *cluster.add_members();
  member.set_node_id(2);
  member.set_role(v1::MEMBER_ROLE_VOTER);
  member.set_is_linked(true);
  CHECK(shown().empty());
  member.set_lag(20'000);
  CHECK(shown() == lines{"member: hivectl cluster status"});
  member.set_is_linked(false);
  CHECK(shown() == lines{"member! hivectl cluster status"});
  member.set_lacks_snapshot_room(true);
  CHECK(shown() == lines{"member! hivectl cluster replace 2"});
  member.set_is_damaged(true);
  CHECK(shown() == lines{"damage! hivectl cluster replace 2"});
}

TEST_CASE_METHOD(notices_fixture, "the notice about a node's own damage needs no list of members") {
  facts.damage = "row 01 of table event";
  CHECK(shown() == lines{"damage! hivectl storage repair --data-dir /data"});
  cluster.set_node_id(3);
  CHECK(shown() == lines{"damage! hivectl cluster replace 3"});
  CHECK_THAT(first_text(), Catch::Contains(facts.damage));
}

TEST_CASE_METHOD(notices_fixture, "only a cluster that will outgrow half of its disk gets a notice to purge earlier") {
  status.set_storage_used_bytes(35 * one_gib);
  CHECK(shown().empty());
  cluster.set_node_id(1);
  CHECK_THAT(first_text(), Catch::Contains("storage.keep_percent_max = 42 "));
  status.set_storage_purge_bytes(42 * one_gib);
  CHECK(shown().empty());
  status.set_storage_used_bytes(50 * one_gib);
  CHECK_THAT(first_text(), Catch::Contains("Unfinished and recent work"));
}

TEST_CASE_METHOD(notices_fixture, "a cluster without a leader, or with two voters and a standby, gets a notice") {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    v1::ClusterMember& member = *cluster.add_members();
    member.set_node_id(id);
    member.set_is_linked(true);
    member.set_role(id == 3 ? v1::MEMBER_ROLE_STAND_BY : v1::MEMBER_ROLE_VOTER);
  }
  cluster.set_term(2);
  CHECK(shown() == lines{"member! hivectl cluster status", "member: hivectl cluster promote 3"});
  cluster.set_leader_id(1);
  cluster.mutable_members(2)->set_role(v1::MEMBER_ROLE_VOTER);
  CHECK(shown().empty());
}

TEST_CASE_METHOD(notices_fixture, "a member whose certificate was not renewed with the others is named") {
  status.set_certificate_expiry_unix_ms(today + 365 * one_day);
  v1::ClusterMember& member = *cluster.add_members();
  member.set_node_id(2);
  member.set_is_linked(true);
  member.set_certificate_expiry_unix_ms(today + one_day);
  CHECK(shown() == lines{"certificate! hivectl tls rotate"});
  CHECK_THAT(first_text(), Catch::StartsWith("Node 2's certificate"));
}

TEST_CASE_METHOD(notices_fixture, "a plan that takes most of the room is named instead of the history") {
  const std::string purge = "room! hivectl task purge --state completed,canceled --finished-before 12h";
  status.mutable_history()->set_completed_since_unix_ms(today - one_day);
  core::large_work work{7, 48 * one_gib};
  facts.find_largest_work = [&work] { return work; };
  CHECK(shown().empty());
  status.set_storage_used_bytes(96 * one_gib);
  CHECK(shown() == lines{"room! hivectl task get task-0000000000007"});
  CHECK_THAT(first_text(), Catch::Contains("task-0000000000007 takes about 50%"));
  work.has_ended = true;
  CHECK(shown() == lines{"room! hivectl task purge task-0000000000007"});
  work.bytes = 20 * one_gib;
  CHECK(shown() == lines{purge, "room! hivectl task purge task-0000000000007"});
  work.bytes = one_gib;
  CHECK(shown() == lines{purge});
}

TEST_CASE_METHOD(notices_fixture, "no notice advises a bulk purge of failed tasks, which would delete entities") {
  status.set_is_storage_full(true);
  status.mutable_history()->set_failed_since_unix_ms(today - one_day);
  CHECK(shown() == lines{"room! hivectl task list"});
}

TEST_CASE_METHOD(notices_fixture, "a purge is advised only if the leader is short of room too") {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    v1::ClusterMember& member = *cluster.add_members();
    member.set_node_id(id);
    member.set_endpoint("n" + std::to_string(id));
    member.set_is_linked(true);
    member.set_is_leader(id == 1);
    member.set_role(v1::MEMBER_ROLE_VOTER);
  }
  cluster.set_leader_id(1);
  status.mutable_history()->set_completed_since_unix_ms(today - one_day);

  SECTION("on a full follower") {
    cluster.set_node_id(3);
    status.set_is_storage_full(true);
    status.mutable_history()->set_is_cut_short(true);
    status.set_storage_purge_bytes(one_gib / 2);
    facts.two_databases_bytes = one_gib / 2;
    facts.health.emplace().status.set_role("waiting");
    facts.health->status.set_failure("the disk is full");
    CHECK(shown() == lines{"room! df -h /data"});
    CHECK_THAT(first_text(), Catch::Contains("do not restart") && !Catch::Contains("refused"));
    cluster.mutable_members(0)->set_is_storage_full(true);
    CHECK(shown().at(0) == "room! hivectl task purge --state completed,canceled --finished-before 12h");
  }
  SECTION("on the leader of full followers") {
    cluster.set_node_id(1);
    cluster.mutable_members(2)->set_is_storage_full(true);
    CHECK(shown() == lines{"room! hivectl --endpoint n3 status"});
    CHECK_THAT(first_text(), Catch::Contains("takes new work") && !Catch::Contains("purge"));
    cluster.mutable_members(1)->set_is_storage_full(true);
    CHECK_THAT(first_text(), Catch::Contains("New work is refused") && !Catch::Contains("purge"));
    facts.find_largest_work = [] { return core::large_work{7, one_gib}; };
    CHECK(shown().at(0) == "room! hivectl task get task-0000000000007");
  }
}

}  // namespace hive
