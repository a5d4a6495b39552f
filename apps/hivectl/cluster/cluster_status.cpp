#include "apps/hivectl/cluster/cluster_status.hpp"

#include <utility>

#include "base/text.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

std::string leader_text(const v1::ClusterStatusResponse& status) {
  if (status.leader_id() == 0) return "none known: writes must wait for an election";
  return id_text(status.leader_id()) + (status.leader_endpoint().empty() ? "" : " at " + status.leader_endpoint());
}

std::string under_way(const v1::ClusterStatusResponse& status) {
  std::string text;
  const auto add = [&text](bool is_so, const std::string& what) {
    if (is_so) text += (text.empty() ? "" : ", ") + what;
  };
  add(status.is_change_pending(), "membership change");
  add(status.is_installing(), "receiving a snapshot");
  add(status.is_transferring(), "leadership transfer");
  return text;
}

/// During an upgrade; else nothing.
std::string rules_text(const v1::ClusterStatusResponse& status) {
  std::string behind;
  bool is_next_known = false;
  for (const auto& one : status.members()) {
    const bool knows_next = one.rules_level_max() > status.rules_level();
    is_next_known = is_next_known || knows_next;
    if (!knows_next || !one.is_linked()) behind += (behind.empty() ? "" : ", ") + id_text(one.node_id());
  }
  if (!is_next_known) return {};
  return "level " + std::to_string(status.rules_level()) +
         ", until all members are connected and support the next level" +
         (behind.empty() ? "" : "; missing: " + behind);
}

/// Only a leader knows how far the others are.
bool is_lag_known(const v1::ClusterStatusResponse& status, const v1::ClusterMember& member) {
  return status.role() == "leader" && member.node_id() != status.node_id();
}

/// As the node said, without the numbers that it does not know.
nlohmann::ordered_json known_json(const v1::ClusterStatusResponse& status) {
  auto value = schema::to_json(status);
  for (int i = 0; i < status.members_size(); ++i) {
    if (is_lag_known(status, status.members(i))) continue;
    auto& member = value["members"][static_cast<std::size_t>(i)];
    member.erase("lag");
    member.erase("match_index");
  }
  return value;
}

/// What the leader says, if one is reached; else what the first node that answers says.
result<v1::ClusterStatusResponse> ask_leader_first(session& context) {
  const auto connection = context.connect_to({}, status_patience);
  if (!connection) return connection.failure();
  auto first = (*connection)->cluster_status();
  if (!first || first->role() == "leader" || first->role() == "standalone") return first;
  // One that waits to be added does not know of a leader, but another endpoint may.
  const auto given = split(context.endpoint, ',');
  std::vector<std::string> others(given.begin(), given.end());
  if (others.size() == 1 && first->role() != "waiting") others.clear();
  if (!first->leader_endpoint().empty()) others = {first->leader_endpoint()};
  for (const auto& node : others) {
    const auto next = context.connect_to(node, named_patience);
    if (!next) continue;
    auto told = (*next)->cluster_status();
    if (told && told->role() == "leader") return told;
    if (told && first->role() == "waiting" && told->role() != "waiting") first = std::move(told);
  }
  return first;
}

std::string linked_text(const v1::ClusterMember& member) {
  if (!member.refusal().empty()) return "refused";
  if (member.is_damaged()) return "damaged";
  return member.is_linked() ? "yes" : "no";
}

std::string replacement_steps(const v1::ClusterMember& member) {
  if (!member.is_damaged() && !member.lacks_snapshot_room()) return {};
  return std::string{"\nnext:  "} + (member.is_damaged() ? "check its disk; then" : "free disk space; or") +
         " stop it, empty its data folder, start it, and run hivectl cluster replace " +
         std::to_string(member.node_id());
}

table member_table(const v1::ClusterStatusResponse& status) {
  table rows{{"ID", "ENDPOINT", "ROLE", "LEADER", "CONNECTED", "LAG", "VERSION"}, {}};
  for (const auto& one : status.members()) {
    rows.rows.push_back({std::to_string(one.node_id()), one.endpoint(), name_of(one.role()),
                         one.is_leader() ? "leader" : "-", linked_text(one),
                         is_lag_known(status, one) ? std::to_string(one.lag()) : "-",
                         one.version().empty() ? "-" : one.version()});
  }
  return rows;
}

}  // namespace

std::string id_text(std::uint64_t node_id) { return "node " + std::to_string(node_id); }

bool is_verifying(const v1::ClusterMember& member) {
  return member.is_linked() && member.snapshot_bytes() != 0 && member.snapshot_bytes_sent() == member.snapshot_bytes();
}

std::string data_state_text(const v1::ClusterMember& member) {
  if (member.is_damaged()) return "has found damaged data on its disk, and has stopped replicating";
  if (member.lacks_snapshot_room()) return "needs a snapshot, but its disk has no room for one";
  if (member.snapshot_bytes() == 0) return {};
  if (is_verifying(member)) return "is verifying a snapshot of " + byte_count(member.snapshot_bytes());
  return "is receiving a snapshot: " + byte_count(member.snapshot_bytes_sent()) + " of " +
         byte_count(member.snapshot_bytes());
}

int show_cluster_status(session& context) {
  const auto status = ask_leader_first(context);
  if (!status) return fail(context, status.failure());
  if (!context.out.is_table()) return print_data(context, known_json(*status));
  if (status->role() == "standalone") {
    context.out.print_fields({{"node", context.endpoint + "  standalone"}});
    return 0;
  }
  const auto first = status->log_first();
  const auto last = status->log_last();
  context.out.print_fields(
      {{"cluster", status->cluster()},
       {"answered by", id_text(status->node_id()) + "  " + status->role() +
                           (status->role() == "leader" ? "" : "  (only the leader knows the other members' progress)")},
       {"leader", leader_text(*status)},
       {"term", std::to_string(status->term())},
       {"log", (last < first ? "empty" : std::to_string(first) + " to " + std::to_string(last)) + ", committed to " +
                   std::to_string(status->commit_index()) + ", applied to " + std::to_string(status->applied_index())},
       {"under way", under_way(*status)},
       {"rules", rules_text(*status)},
       {"waits for", status->waits_for()},
       {"FAILED", status->failure()},
       {"EXCLUDED", status->exclusion()}});
  if (status->members().empty()) return 0;
  context.out.print_line("");
  context.out.print(member_table(*status));
  for (const auto& one : status->members()) {
    if (!one.refusal().empty())
      context.out.print_line("\n" + id_text(one.node_id()) + " is rejected by the cluster: " + one.refusal());
    else if (!one.trouble().empty())
      context.out.print_line("\n" + id_text(one.node_id()) + " is unreachable: " + one.trouble());
    if (const std::string state = data_state_text(one); !state.empty())
      context.out.print_line("\n" + id_text(one.node_id()) + " " + state + replacement_steps(one));
    if (const auto skew = skew_text(one.clock_skew_ms(), id_text(status->node_id()) + "'s"); !skew.empty())
      context.out.print_line("\nthe clock of " + id_text(one.node_id()) + " is " + skew);
  }
  return 0;
}

}  // namespace hive::hivectl
