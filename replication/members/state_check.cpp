#include "replication/members/state_check.hpp"

#include <algorithm>

#include "base/hex_text.hpp"

namespace hive::replication {
namespace {

constexpr std::size_t entries_max = 32;

std::string describe(const std::map<node_id, std::uint64_t>& told) {
  std::string text;
  for (const auto& [who, digest] : told)
    text += (text.empty() ? "" : " ") + std::to_string(who.value) + "=" + to_hex(digest, 16);
  return text;
}

/// Voters that have told no digest of this entry, and may do so.
std::size_t count_awaited(const std::map<node_id, std::uint64_t>& told, const configuration& members,
                          const std::set<node_id>& away) {
  return static_cast<std::size_t>(std::count_if(members.members.begin(), members.members.end(), [&](const member& one) {
    return one.role == member_role::voter && !told.contains(one.id) && !away.contains(one.id);
  }));
}

}  // namespace

void state_check::note(node_id who, const state_digest& digest) {
  if (digest.index == 0) {
    for (auto& [index, told] : told_) told.erase(who);
    return;
  }
  told_[digest.index][who] = digest.value;
  if (told_.size() > entries_max) told_.erase(told_.begin());
}

std::optional<state_check::difference> state_check::find_difference(node_id own, const configuration& members,
                                                                    const std::set<node_id>& away) const {
  std::optional<difference> newest;
  bool is_newest = true;
  for (auto entry = told_.rbegin(); entry != told_.rend(); ++entry) {
    const auto& [index, told] = *entry;
    if (told.size() < 2) continue;
    std::map<std::uint64_t, std::size_t> votes;
    for (const auto& [who, digest] : told) votes[digest] += members.is_voter(who) ? 1 : 0;
    const auto mine = told.find(own);
    const bool is_own_wrong = mine != told.end() && std::any_of(votes.begin(), votes.end(), [&](const auto& one) {
                                return one.first != mine->second && 2 * one.second > members.voter_count();
                              });
    if (is_own_wrong) return difference{index, describe(told), true, false};
    if (is_newest && votes.size() > 1) {
      std::size_t most = 0;
      for (const auto& [digest, count] : votes) most = std::max(most, count);
      const bool is_undecided = 2 * (most + count_awaited(told, members, away)) <= members.voter_count();
      newest = difference{index, describe(told), false, is_undecided};
    }
    is_newest = false;
  }
  return newest;
}

}  // namespace hive::replication
