// What is remembered of the others, so that a member that comes back with less than it acknowledged is found.
#include <algorithm>

#include "replication/driver/driver.hpp"
#include "replication/members/configuration.hpp"
#include "replication/raft/raft_convert.hpp"

namespace hive::replication {

namespace {

// What is refused, of the hello.
constexpr const char* folder_field = "standing.folder";

std::string replaced_by(node_id who) { return "hivectl cluster replace " + std::to_string(who.value); }

std::string other_folder(node_id who, const std::string& whose) {
  return whose +
         " data folder is not the one that the cluster knows: it was emptied or swapped. Start the node with an empty "
         "folder, then run: " +
         replaced_by(who);
}

std::string old_folder(node_id who) {
  return "its data folder is older than what it acknowledged: it was restored from a copy. Stop the node, empty the "
         "folder, start the node, then run: " +
         replaced_by(who);
}

}  // namespace

peer_standing driver::standing() const {
  peer_standing own = options_.standing;
  own.members_index = applied_.configuration_index;
  own.members = applied_.members;
  return own;
}

const configuration& driver::newest_members() const {
  return heard_members_index_ > applied_.configuration_index ? heard_members_ : applied_.members;
}

/// Not for majorities: only to know who is who, also when this node has missed a change.
void driver::learn_members(log_index index, const configuration& members) {
  if (index <= std::max(heard_members_index_, applied_.configuration_index)) return;
  heard_members_index_ = index;
  heard_members_ = members;
  ++news_;
  reconsider_members();
}

/// Another folder, or none: what was remembered of the old one is void.
void driver::reconsider_members() {
  const configuration& members = newest_members();
  was_voter_ = was_voter_ || applied_.members.is_voter(options_.self);
  ++news_;
  for (auto one = memories_.begin(); one != memories_.end();) {
    const member* found = members.find(one->first);
    if (found != nullptr && (found->folder == 0 || found->folder == one->second.folder)) {
      ++one;
      continue;
    }
    if (found != nullptr) links_.close(one->first);
    one = memories_.erase(one);
    are_memories_dirty_ = true;
  }
  // Who has become a member was met as a stranger.
  for (const member& one : members.members) {
    const auto heard = heard_.find(one.id);
    if (heard == heard_.end() || heard->second.folder == 0 || memories_.contains(one.id)) continue;
    if (one.folder == 0 || one.folder == heard->second.folder) remember(one.id, memory_of(heard->second));
  }
}

result<void> driver::meet(node_id peer, const peer_standing& told, bool is_reached) {
  if (!options_.quirks.remembers_members) return {};
  const auto note = [&] {
    if (heard_.contains(peer) || heard_.size() < members_max) heard_[peer] = told;
  };
  // Who is linked is there. Another voice under its number is the last word of a process that is gone, or says hello
  // again.
  if (!links_.is_open(peer)) note();
  learn_members(told.members_index, told.members);
  auto recognized = recognize(peer, told, is_reached);
  if (recognized) note();
  return recognized;
}

/// Whether it is the member that the cluster knows, with all that it acknowledged.
result<void> driver::recognize(node_id peer, const peer_standing& told, bool is_reached) {
  const configuration& members = newest_members();
  const member* found = members.find(peer);
  // A stranger's voice does not count.
  if (found == nullptr || told.folder == 0) return {};
  const auto known = memories_.find(peer);
  std::uint64_t expected = found->folder;
  if (expected == 0) expected = known == memories_.end() ? told.folder : known->second.folder;
  if (told.folder != expected) return error{errc::failed_precondition, other_folder(peer, "its"), folder_field};
  if (known != memories_.end() && told.starts < known->second.starts)
    return error{errc::failed_precondition, old_folder(peer), older_folder_field};
  const member_memory now = memory_of(told);
  const bool is_lost = known != memories_.end() && unite(known->second, now).is_lost;
  if (is_reached) remember(peer, now);
  if (is_lost) return error{errc::failed_precondition, old_folder(peer), older_folder_field};
  return {};
}

void driver::remember(node_id who, const member_memory& memory) {
  const auto [known, is_new] = memories_.try_emplace(who, memory);
  if (!is_new) {
    const member_memory united = unite(known->second, memory);
    if (united == known->second) return;
    const auto heard = heard_.find(who);
    const bool was_newest = heard != heard_.end() && heard->second.starts == known->second.starts;
    known->second = united;
    // It has started anew, and was met by others first. Only who is still here with the old start is to be refused.
    if (was_newest && !links_.is_open(who)) heard->second.starts = united.starts;
  }
  are_memories_dirty_ = true;
  ++news_;
  if (!known->second.is_lost || !links_.is_open(who)) return;
  // So that it hears of it.
  send(who, peer_news{0, {}, memories_});
  links_.close(who);
}

void driver::note_refusal(node_id peer, const std::string& why) {
  if (why.empty()) {
    refusals_.erase(peer);
  } else if (refusals_.size() < members_max) {
    refusals_[peer] = why;
  }
}

/// Term and vote are on disk before a message leaves; what a pre-vote names is not.
void driver::note_message(node_id from, const message_body& body) {
  const auto known = memories_.find(from);
  if (known == memories_.end()) return;
  member_memory memory = known->second;
  const auto speak_in = [&memory](term_number term) {
    if (term <= memory.term) return;
    memory.term = term;
    memory.acknowledged_in_term = 0;
  };
  if (const auto* entries = std::get_if<append_entries>(&body)) {
    speak_in(entries->term);
    memory.acknowledged = std::max(memory.acknowledged, entries->commit_index);
  } else if (const auto* result = std::get_if<append_result>(&body)) {
    speak_in(result->term);
  } else if (const auto* request = std::get_if<vote_request>(&body)) {
    if (!request->is_pre_vote) speak_in(request->term);
  } else if (const auto* vote = std::get_if<vote_result>(&body)) {
    if (!vote->is_pre_vote) speak_in(vote->term);
  }
  if (memory == known->second) return;
  known->second = memory;
  are_memories_dirty_ = true;
  ++news_;
}

/// On the leader: in the cycle in which an entry is committed. Durable with what is written next, after a heartbeat
/// interval at the latest.
void driver::note_acknowledged() {
  if (!is_leader()) return;
  const log_index commit = raft_commit_index(raft_.get());
  for (auto& [who, memory] : memories_) {
    raft_index match = 0;
    if (!links_.is_open(who) || raft_match_index(raft_.get(), who.value, &match) != 0) continue;
    member_memory now = memory;
    now.acknowledged = std::max(memory.acknowledged, std::min<log_index>(match, commit));
    if (memory.term == raft_current_term(raft_.get()))
      now.acknowledged_in_term = std::max<log_index>(memory.acknowledged_in_term, match);
    if (now == memory) continue;
    memory = now;
    are_memories_dirty_ = true;
    ++news_;
  }
}

void driver::spread_news() {
  if (now_ < news_due_ms_ || options_.standing.folder == 0) return;
  if (are_memories_dirty_) has_changes_ = true;
  news_due_ms_ = now_ + options_.heartbeat_ms;
  const bool has_heard_newer = heard_members_index_ > applied_.configuration_index;
  const log_index index = has_heard_newer ? heard_members_index_ : applied_.configuration_index;
  for (const node_id peer : links_.peers()) {
    std::uint64_t& told = news_told_[peer];
    if (told == news_) continue;
    told = news_;
    send(peer, peer_news{index, index == 0 ? configuration{} : newest_members(), memories_});
  }
}

/// With what else is written; for them alone only as often as news are told.
void driver::save_memories() {
  if (!are_memories_dirty_ || !has_changes_) return;
  log_->save_memories(memories_);
  are_memories_dirty_ = false;
}

result<void> driver::on(node_id, peer_news& message) {
  learn_members(message.members_index, message.members);
  const configuration& members = newest_members();
  for (const auto& [who, memory] : message.memories) {
    if (who == options_.self) {
      if (memory.is_lost && memory.folder == options_.standing.folder) refusals_[who] = old_folder(who);
      continue;
    }
    const member* found = members.find(who);
    if (found == nullptr || memory.folder == 0) continue;
    const auto known = memories_.find(who);
    std::uint64_t expected = found->folder;
    if (expected == 0) expected = known == memories_.end() ? memory.folder : known->second.folder;
    if (memory.folder == expected) remember(who, memory);
  }
  return {};
}

/// Data of earlier versions, and members that were added before they were heard of, have no folder yet: the leader
/// writes it into the configuration. True: an entry for that is under way.
bool driver::adopt_folders() {
  if (!is_leader() || options_.standing.folder == 0 || transfer_) return false;
  if (change_ && change_->at != change_operation::phase::waiting) return false;
  const bool is_known =
      std::all_of(members_.members.begin(), members_.members.end(), [](const member& one) { return one.folder != 0; });
  if (is_known) return false;
  if (raft_->configuration_uncommitted_index != 0 || raft_->leader_state.promotee_id != 0) return false;
  if (term_at(raft_commit_index(raft_.get())) != raft_current_term(raft_.get())) return false;
  configuration wanted = members_;
  for (member& one : wanted.members) {
    if (one.folder != 0) continue;
    const auto known = memories_.find(one.id);
    if (one.id == options_.self) one.folder = options_.standing.folder;
    if (known != memories_.end() && !known->second.is_lost && links_.is_open(one.id)) one.folder = known->second.folder;
  }
  if (wanted == members_) return false;
  submit_entries({std::make_shared<const log_entry>(
      log_entry{raft_current_term(raft_.get()), entry_type::change, encode_configuration(wanted)})});
  apply_if_leader();
  return true;
}

std::string driver::refusal_of(node_id peer) const {
  if (!options_.quirks.remembers_members) return {};
  const member* found = newest_members().find(peer);
  if (found == nullptr) return {};
  const auto known = memories_.find(peer);
  const bool is_known = known != memories_.end();
  const auto heard = heard_.find(peer);
  if (heard != heard_.end() && heard->second.folder != 0) {
    std::uint64_t expected = found->folder;
    if (expected == 0 && is_known) expected = known->second.folder;
    // First, as for its hello: what its old folder lost counts no more once it has come with a new one.
    if (expected != 0 && heard->second.folder != expected) return other_folder(peer, "its");
    if (is_known && heard->second.starts < known->second.starts) return old_folder(peer);
  }
  return is_known && known->second.is_lost ? old_folder(peer) : std::string{};
}

bool driver::takes_part() const { return contradiction_.empty() && refusals_.empty(); }

/// Who is refused does not stand; but if it leads, it must notice that nobody answers any more, and step down.
bool driver::has_timers() const { return takes_part() || is_leader(); }

/// In words, why it does not; or why others do not let it, although it would.
std::string driver::exclusion() const {
  if (!contradiction_.empty()) return contradiction_;
  if (!refusals_.empty()) {
    const auto& [who, why] = *refusals_.begin();
    return who == options_.self ? why : "node " + std::to_string(who.value) + " refuses this node: " + why;
  }
  const member* own = newest_members().find(options_.self);
  const bool is_other =
      own != nullptr && own->folder != 0 && options_.standing.folder != 0 && own->folder != options_.standing.folder;
  return is_other ? other_folder(options_.self, "this node's") : std::string{};
}

result<void> driver::check_replacement(const membership_change& what) const {
  const std::string name = "node " + std::to_string(what.member.value);
  const auto refuse = [](const std::string& why) { return error{errc::failed_precondition, why, "node_id"}; };
  const auto heard = heard_.find(what.member);
  const std::string start_it = "stop it, empty its data folder and start it, then try again";
  if (heard == heard_.end()) return refuse(name + " has not connected since this node started: " + start_it);
  if (heard->second.has_log()) return refuse(name + " still has its old data: " + start_it);
  if (heard->second.folder == 0 || heard->second.folder == members_.find(what.member)->folder)
    return refuse(name + " does not have a new data folder: " + start_it);
  if (what.is_forced) return {};
  for (const member& one : members_.members) {
    if (one.role != member_role::voter || one.id == options_.self || one.id == what.member) continue;
    if (!links_.is_open(one.id))
      return refuse(
          "node " + std::to_string(one.id.value) +
          " is unreachable, and the cluster could lose its quorum without both nodes; wait for it, or use --force");
  }
  return {};
}

}  // namespace hive::replication
