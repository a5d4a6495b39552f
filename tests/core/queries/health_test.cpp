#include <catch2/catch.hpp>

#include "core/queries/health.hpp"

using namespace hive;
using namespace hive::core;

namespace {

v1::ClusterStatusResponse member(const std::string& role, std::uint64_t leader_id) {
  v1::ClusterStatusResponse status;
  status.set_role(role);
  status.set_leader_id(leader_id);
  if (leader_id != 0) status.set_leader_endpoint("n" + std::to_string(leader_id) + ":7117");
  return status;
}

bool is_yes(health_question question, const v1::ClusterStatusResponse& status) {
  return !health_problem(question, status);
}

}  // namespace

TEST_CASE("a node that stands alone is live, ready and where changes go") {
  for (const auto question : health_questions) CHECK(is_yes(question, member("standalone", 0)));
}

TEST_CASE("a follower is ready while it knows a leader, and never the leader") {
  CHECK(is_yes(health_question::ready, member("follower", 2)));
  CHECK(health_problem(health_question::leader, member("follower", 2)) ==
        "the node is not the leader; the leader is n2:7117");
  CHECK(health_problem(health_question::ready, member("candidate", 0)) == "no leader is known");
  CHECK(is_yes(health_question::live, member("candidate", 0)));
  CHECK(is_yes(health_question::leader, member("leader", 1)));
}

TEST_CASE("a member that cannot serve what is current is live and not ready, with the reason") {
  auto waiting = member("waiting", 0);
  waiting.set_waits_for("hivectl cluster init");
  CHECK(health_problem(health_question::ready, waiting) == "the node is waiting for hivectl cluster init");
  CHECK(health_problem(health_question::ready, member("removed", 1)) == "the node was removed from its cluster");
  auto demoted = member("stand_by", 1);
  CHECK(is_yes(health_question::ready, demoted));
  demoted.set_is_demoted(true);
  CHECK(health_problem(health_question::ready, demoted) == "the node was demoted to a stand-by");
  auto lost = member("follower", 1);
  lost.set_exclusion("node 1 refuses this node");
  CHECK(health_problem(health_question::ready, lost) ==
        "the node is excluded from its cluster: node 1 refuses this node");
  CHECK(is_yes(health_question::live, lost));
  auto broken = member("follower", 1);
  broken.set_failure("the disk is full");
  CHECK(health_problem(health_question::ready, broken) == "replication has stopped: the disk is full");
  CHECK(is_yes(health_question::live, broken));
  auto behind = member("stand_by", 1);
  behind.set_is_installing(true);
  CHECK(health_problem(health_question::ready, behind) == "the node is fetching the leader's state");
}
