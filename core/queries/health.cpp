#include "core/queries/health.hpp"

namespace hive::core {

const char* to_string(health_question question) {
  switch (question) {
    case health_question::live:
      return "live";
    case health_question::ready:
      return "ready";
    case health_question::leader:
      return "leader";
  }
  return "unknown";
}

std::optional<std::string> health_problem(health_question question, const v1::ClusterStatusResponse& status) {
  const std::string& role = status.role();
  if (question == health_question::live || role == "standalone") return std::nullopt;
  if (!status.exclusion().empty()) return "the node is excluded from its cluster: " + status.exclusion();
  if (role == "removed") return "the node was removed from its cluster";
  if (status.is_demoted()) return "the node was demoted to a stand-by";
  if (!status.failure().empty()) return "replication has stopped: " + status.failure();
  if (status.is_installing()) return "the node is fetching the leader's state";
  if (role == "waiting") return "the node is waiting for " + status.waits_for();
  if (question == health_question::leader) {
    if (role == "leader") return std::nullopt;
    return "the node is not the leader; " +
           (status.leader_endpoint().empty() ? "no leader is known" : "the leader is " + status.leader_endpoint());
  }
  if (status.leader_id() == 0) return "no leader is known";
  return std::nullopt;
}

}  // namespace hive::core
