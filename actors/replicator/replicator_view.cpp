// Who leads and who belongs to the cluster, and telling those who must know.
#include <algorithm>
#include <numeric>
#include <set>

#include "actors/context/storage_watch.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/replicator/member_store.hpp"
#include "actors/replicator/replicator.hpp"
#include "core/state/rules_level.hpp"

namespace hive {
namespace {

constexpr std::uint64_t view_interval_ms = 250;
/// Without a failure for so long, replication goes on: on a full disk some writes fail and others do not.
constexpr std::uint64_t calm_ms_min = 500;
/// A member that still needs a snapshot is offered one again within this time.
constexpr std::uint64_t next_offer_ms_max = 10'000;
/// A new leader first hears whose disk is full.
constexpr std::uint64_t hand_over_after_ms = 1'000;
constexpr std::uint64_t hand_over_pause_ms = 10'000;
/// Who is no member, was not heard of for so long and cannot be reached is forgotten.
constexpr std::uint64_t greeter_ms_max = 60'000;
/// A member that has led for this long without committing its pending entries reports that replication has stopped.
constexpr std::uint64_t commit_wait_ms_max = 5'000;

const char* role_name(const replication::driver_status& status) {
  if (status.role == replication::node_role::leader) return "leader";
  if (!status.own_role) return status.is_removed ? "removed" : "waiting";
  if (status.own_role == replication::member_role::stand_by) return "stand_by";
  return status.role == replication::node_role::candidate ? "candidate" : "follower";
}

std::string endpoint_of(const replication::driver_status& status, replication::node_id id) {
  const auto* found = status.members.find(id);
  return found == nullptr ? std::string{} : found->address;
}

}  // namespace

error replicator_state::not_leader() const {
  const std::string endpoint =
      seen.leader.value == context->config.cluster.node_id ? "" : endpoint_of(seen, seen.leader);
  if (endpoint.empty()) return {errc::not_leader, "no leader is known at the moment; try again", {}};
  return {errc::not_leader, "this node does not lead the cluster; the leader is " + endpoint, endpoint};
}

void replicator_state::refresh_view() {
  view_due_ms = now_ms() + view_interval_ms;
  const auto before = std::exchange(seen, driver ? driver->status() : replication::driver_status{});
  forget_silent_leader();
  watch_commits(before);
  if (seen.role != before.role || seen.term != before.term || seen.leader != before.leader) {
    const std::string line = fmt::format("role={} term={} leader={}", role_name(seen), seen.term, seen.leader.value);
    if (role_line.allows(line, std::chrono::steady_clock::now())) config::logger(name)->info(line);
    if (seen.leader != before.leader && seen.leader.is_set()) ++leader_changes;
  }
  log_now_unix_ms(*context);  // also a node that follows says that its clock is wrong
  if (driver && !seen.members.members.empty() && !trouble.empty() &&
      now_ms() - failed_at_ms >= (lacks_snapshot_room ? next_offer_ms_max : calm_ms_min)) {
    config::logger(name)->info("replication goes on");
    trouble.clear();
    lacks_snapshot_room = false;
  }
  // A lone voter leads again in the term that it had, so that its last entries may be still to be applied.
  set_serving(driver && driver->is_leader() && driver->applied().term == seen.term &&
              (is_serving() || !driver->is_behind()));
  own_storage = context->store->figures();
  is_stalled = context->store->is_stalled();
  own_room = member_room::of(own_storage, own_room.is_full);
  is_log_crowding = false;
  if (driver) fit_log_to_room(own_storage);
  const cluster_disks disks = is_serving() ? compare_disks() : cluster_disks{};
  context->quorum_thresholds.set(is_serving() ? std::optional{quorum_thresholds(disks)} : std::nullopt);
  // Another leader would not have that log, so the snapshot would begin anew.
  if (is_serving() && (!is_log_crowding || is_stalled)) hand_over_if_unfit(disks);
  if (driver) introduce();
  if (driver) reach_peers(seen);  // without one nothing is known, and the connections may stay
  compare_states();
  describe(seen);
  measure(seen);
}

/// A voter does so by standing for election; the library has no timer for others.
void replicator_state::forget_silent_leader() {
  if (seen.own_role == replication::member_role::voter || seen.role == replication::node_role::leader) return;
  if (now_ms() - leader_heard_ms > 2ULL * context->config.cluster.election_ms) seen.leader = {};
}

/// A full follower votes and answers heartbeats but stores nothing, so a leader can have a quorum and commit nothing.
/// Such a leader may lose and win elections in turn, so only a commit ends the count and the report.
void replicator_state::watch_commits(const replication::driver_status& before) {
  // A longer gap is this node's own stall, for which the others are not to blame.
  const std::uint64_t passed_ms = std::min(now_ms() - commits_watched_ms, 2 * view_interval_ms);
  commits_watched_ms = now_ms();
  if (seen.commit != before.commit || seen.commit >= seen.last) {
    commit_wait_ms = 0;
    commit_trouble.clear();
    return;
  }
  if (before.role != replication::node_role::leader || seen.role != replication::node_role::leader) return;
  if (before.last > before.commit) commit_wait_ms += passed_ms;
  if (commit_wait_ms < commit_wait_ms_max) return;
  commit_trouble = "too few voters store new writes";
  for (const replication::peer_status& one : seen.peers) {
    if (one.who.role != replication::member_role::voter || one.match >= seen.last) continue;
    const peer_report its = report_of(one.who.id);
    const bool is_full = its.room.is_full || its.lacks_snapshot_room;
    const char* const why = is_full ? " is full and needs more room" : " is behind";
    commit_trouble += "; node " + std::to_string(one.who.id.value) + (one.is_linked ? why : " is unreachable");
  }
}

void replicator_state::compare_states() {
  const replication::node_id own{context->config.cluster.node_id};
  std::set<replication::node_id> away;
  for (const auto& peer : seen.peers) {
    if (!peer.is_linked) away.insert(peer.who.id);
  }
  difference = states.find_difference(own, seen.members, away);
  if (!difference) return;
  const char* const result = difference->is_undecided ? "no state has a majority, so writes stop"
                                                      : "any node that differs from the majority will stop";
  if (difference_line.allows(result, std::chrono::steady_clock::now()))
    config::logger(name)->error("the states of the members differ entry={} digests=\"{}\": {}", difference->index,
                                difference->digests, result);
  if (!difference->is_own_wrong) return;
  const error why = give_up_state(*context->store, context->config, difference->index);
  config::logger(name)->error("the state of this node is wrong: {}", why.message);
  self->quit(make_error(why));
}

std::optional<error> replicator_state::undecided() const {
  if (!difference || !difference->is_undecided) return std::nullopt;
  return error{errc::unavailable,
               "the states of the members differ and none has a majority: writes are stopped until an operator chooses "
               "which state to keep (see docs/operate/cluster.md)",
               {}};
}

void replicator_state::set_serving(bool is_leader) {
  if (is_leader == is_serving()) return;
  hand_over_due_ms = now_ms() + hand_over_after_ms;
  if (is_leader) {
    requests->lead(entry_maker::commitment::by_majority);
    requests->request_cycle();
  } else {
    requests->step_down(
        {errc::unavailable, "leadership was lost during the request: it may or may not have taken effect", {}});
  }
  tell_leadership();
}

/// On a full disk a write succeeds now and again, so that what the store says counts for longer than it lasts.
bool replicator_state::is_disk_full(persistence::shortage lacking) const {
  return lacking == persistence::shortage::disk ||
         (lacking == persistence::shortage::none && !context->storage_trouble.get().empty());
}

bool replicator_state::may_find_room() const {
  return is_disk_full() && std::ranges::any_of(compare_disks().followers, &voter_disk::has_room);
}

std::optional<member_room> replicator_state::followers_room() const {
  constexpr member_room unlimited{.free_bytes = INT64_MAX};  // for a member that has not reported its room yet
  std::size_t voters = 1;
  std::vector<member_room> usable;
  for (const replication::peer_status& one : seen.peers) {
    if (one.who.role != replication::member_role::voter) continue;
    ++voters;
    const peer_report its = report_of(one.who.id);
    if (!one.is_linked || its.is_damaged || its.lacks_snapshot_room) continue;
    const std::uint64_t coming = driver ? stored_per_request_byte * driver->unacknowledged_bytes(one.who.id) : 0;
    member_room room = its.room.after_storing(coming);
    // Small entries can copy much stored data, so a follower that lags may have far less room than it says. It will
    // hold what this node holds. That is only an estimate, so it stops copies, but never counts against the reserve.
    if (its.room_bytes != 0) {
      const std::uint64_t left = its.room_bytes - std::min(its.room_bytes, context->store->state_bytes());
      room.free_bytes = std::min(room.free_bytes, std::max(left, room.reserve_bytes));
    }
    usable.push_back(room.reserve_bytes == 0 ? unlimited : room);
  }
  return room_of_needed(std::move(usable), voters / 2);
}

void replicator_state::fit_log_to_room(const persistence::storage_figures& storage) {
  const std::uint64_t room = storage.room_bytes;
  // New work stops at the limit, so the log grows only slowly beyond it.
  driver->set_room_for_log(storage.used_bytes <= std::midpoint(storage.limit_bytes, storage.room_bytes));
  driver->set_log_bounds(std::clamp<std::uint64_t>(room / 32, 2ULL << 20, 128ULL << 20),
                         std::clamp<std::uint64_t>(room / 12, 4ULL << 20, 1ULL << 30));
  const auto cannot_fetch = [this](const auto& one) { return report_of(one.who.id).lacks_snapshot_room; };
  is_log_crowding = driver->keeps_log_for_snapshot() && storage.log_bytes > storage.reserve_bytes() &&
                    storage.used_bytes + storage.reserve_bytes() / 4 > storage.limit_bytes &&
                    std::none_of(seen.peers.begin(), seen.peers.end(), cannot_fetch);
}

voter_disk replicator_state::disk_of(const replication::peer_status& peer) const {
  const peer_report its = report_of(peer.who.id);
  persistence::storage_figures storage = own_storage;
  if (its.room_bytes != 0) {
    storage.room_bytes = its.room_bytes;
    storage.disk_room_bytes = its.disk_room_bytes;
  }
  // Equal disks fill up together, and the lead must not go round among them.
  const bool has_room = its.room.reserve_bytes == 0
                            ? !its.is_unfit
                            : !its.room.is_full && its.room.free_bytes >= 2 * its.room.reserve_bytes;
  return {.node_id = peer.who.id.value,
          .purge_bytes = purge_threshold_bytes(context->config, storage, standing.fits_two_databases),
          .commit_us = its.commit_us,
          .is_estimate = its.room_bytes == 0,
          .has_room = has_room,
          .can_lead = peer.match >= seen.commit && !its.is_unfit};
}

cluster_disks replicator_state::compare_disks() const {
  cluster_disks disks;
  disks.leader.purge_bytes = purge_threshold_bytes(context->config, own_storage, standing.fits_two_databases);
  disks.leader.commit_us = commits.median_us();
  disks.state_bytes = context->store->state_bytes();
  disks.is_leader_full = is_disk_full();
  disks.is_leader_stalled = is_stalled;
  disks.since_slow_hand_over_ms = log_now_unix_ms(*context) - slow_hand_over_unix_ms;
  for (const replication::peer_status& one : seen.peers) {
    if (one.who.role != replication::member_role::voter) continue;
    ++disks.voters;
    const peer_report its = report_of(one.who.id);
    // The report of a member that has acknowledged nothing in this term may be long out of date.
    if (one.is_linked && one.match != 0 && one.refusal.empty() && !its.is_damaged && !its.lacks_snapshot_room)
      disks.followers.push_back(disk_of(one));
  }
  return disks;
}

/// No request is taken while the leader hands over, so it tries seldom.
void replicator_state::hand_over_if_unfit(const cluster_disks& disks) {
  if (now_ms() < hand_over_due_ms || seen.is_transferring || seen.is_change_pending) return;
  const auto choice = choose_leader(disks);
  if (!choice) return;
  hand_over_due_ms = now_ms() + hand_over_pause_ms;
  const std::uint64_t to = choice->node_id;
  // Not a switch: clang 14 destroys the temporaries of such log calls at its end, even in cases that did not run.
  if (choice->reason == hand_over_reason::full) {
    config::logger(name)->warn("the disk is full, another node is asked to lead node={}", to);
  } else if (choice->reason == hand_over_reason::stalled) {
    config::logger(name)->warn("a checkpoint has stalled, another node is asked to lead node={}", to);
  } else if (choice->reason == hand_over_reason::short_of_space) {
    config::logger(name)->warn("disk space is short, another node is asked to lead node={}", to);
  } else {
    config::logger(name)->warn("the disk is slow, another node is asked to lead node={} commit_ms={}", to,
                               disks.leader.commit_us / 1'000);
    slow_hand_over_unix_ms = log_now_unix_ms(*context);
  }
  in_next_cycle([this, to] { static_cast<void>(driver->transfer({++last_ticket}, {to})); });
}

void replicator_state::tell_leadership() {
  auto& sender = requests->sender();
  if (sender.sinks()) effects_sender::tell(sender.sinks()->worker_registry, leadership_changed{is_serving()});
  const state_summary due = is_serving() ? requests->machine().state() : state_summary{};
  sender.tell_due(due.next_due_unix_ms, due.next_schedule_unix_ms);
}

void replicator_state::introduce() {
  if (!is_started) return;
  auto own = replication::to_wire(driver->standing());
  own.set_founding(founding());
  const std::uint32_t level = needed_rules();
  std::string bytes = own.SerializeAsString() + std::to_string(level);
  if (bytes == introduced) return;
  introduced = std::move(bytes);
  context->peers->introduce(std::move(own), level);
}

void replicator_state::reach_peers(const replication::driver_status& status) {
  std::vector<peer_network::peer> wanted;
  // Who was removed stays connected, or it would not hear of it.
  for (const auto& one : reached) {
    if (one.is_member && outbound.contains(one.node_id) && status.members.find({one.node_id}) == nullptr)
      greeters[one.node_id] = {one.endpoint, now_ms()};
  }
  std::set<std::uint64_t> timed;  // greeters' clocks do not count
  const std::uint64_t own = context->config.cluster.node_id;
  for (const auto& one : status.members.members) {
    timed.insert(one.id.value);
    if (one.id.value != own) wanted.push_back({one.id.value, one.address, standing.lineage, true});
    greeters.erase(one.id.value);
  }
  context->time->keep(timed);
  for (const auto& one : founders.members) {
    if (one.id.value == own) continue;
    wanted.push_back({one.id.value, one.address, standing.lineage});
    greeters.erase(one.id.value);
  }
  std::erase_if(greeters, [&](const auto& one) {
    return !outbound.contains(one.first) && now_ms() - one.second.heard_ms > greeter_ms_max;
  });
  for (const auto& [id, one] : greeters) wanted.push_back({id, one.endpoint, standing.lineage});
  if (wanted == reached) return;
  reached = wanted;
  context->peers->reach(std::move(wanted));
}

void replicator_state::measure(const replication::driver_status& status) const {
  if (context->probe == nullptr) return;
  metrics::replication_figures figures;
  figures.role = role_name(status);
  figures.term = status.term;
  figures.leader_id = status.leader.value;
  figures.leader_changes = leader_changes;
  figures.commit_index = status.commit;
  figures.applied_index = status.applied;
  figures.log_first = status.first;
  figures.log_last = status.last;
  for (const auto& one : status.peers) {
    auto& peer = figures.peers.emplace_back();
    peer.node_id = one.who.id.value;
    peer.is_linked = one.is_linked;
    peer.is_refused = !one.refusal.empty();
    peer.clock_skew_ms = context->time->skew_ms(one.who.id.value, read_clocks(*context));
    if (status.role == replication::node_role::leader)
      peer.lag_entries = status.last - std::min(status.last, one.match);
  }
  figures.is_excluded = !status.exclusion.empty();
  figures.do_states_differ = difference.has_value();
  figures.lacks_snapshot_room = lacks_snapshot_room;
  figures.snapshots_offered = status.snapshots_offered;
  figures.snapshots_installed = snapshots_installed;
  figures.messages_refused = status.messages_refused;
  figures.messages_discarded = status.messages_discarded;
  context->probe->replication(std::move(figures));
}

void replicator_state::describe(const replication::driver_status& status) {
  const replication::node_id own{context->config.cluster.node_id};
  v1::Leadership leadership;
  leadership.set_is_leader(is_serving());
  leadership.set_node_id(own.value);
  // A leader that has not caught up with its own leadership is nobody's address yet.
  if (is_serving() || status.leader != own) leadership.set_endpoint(endpoint_of(status, status.leader));
  v1::ClusterStatusResponse view;
  view.set_cluster(context->config.cluster.name);
  view.set_node_id(own.value);
  view.set_role(role_name(status));
  view.set_leader_id(status.leader.value);
  view.set_leader_endpoint(endpoint_of(status, status.leader));
  view.set_term(status.term);
  view.set_log_first(status.first);
  view.set_log_last(status.last);
  view.set_commit_index(status.commit);
  view.set_applied_index(status.applied);
  view.set_snapshot_index(status.snapshot);
  view.set_is_change_pending(status.is_change_pending);
  view.set_is_installing(status.is_installing);
  view.set_is_transferring(status.is_transferring);
  view.set_failure(trouble.empty() && undecided() ? undecided()->message : trouble);
  if (view.failure().empty()) view.set_failure(commit_trouble);
  view.set_exclusion(status.exclusion);
  view.set_is_demoted(status.is_demoted);
  view.set_rules_level(requests->machine().state().rules_level);
  const char* const command = status.exclusion.empty() ? "hivectl cluster init or add" : "hivectl cluster replace";
  if (view.role() == "waiting") view.set_waits_for(waits_for.empty() ? command : waits_for);
  for (const auto& one : status.members.members) leadership.add_endpoints(one.address);
  if (!driver) {  // its clients must find the others
    // A member that has lost its files serves a backup itself if it names nobody, so it names only those that are up.
    const bool has_lost_file = persistence::is_lost_file(context->store->damage());
    for (const auto& one : reached) {
      if (has_lost_file && !outbound.contains(one.node_id)) continue;
      if (one.is_member && !report_of({one.node_id}).is_damaged) leadership.add_endpoints(one.endpoint);
    }
  }
  // A node without a log tells whom to ask.
  for (const auto& one : (status.members.members.empty() && driver ? told_members : status.members).members) {
    auto& member = *view.add_members();
    member.set_node_id(one.id.value);
    member.set_endpoint(one.address);
    member.set_role(one.role == replication::member_role::voter ? v1::MEMBER_ROLE_VOTER : v1::MEMBER_ROLE_STAND_BY);
    member.set_is_leader(one.id == status.leader);
    member.set_is_linked(one.id == own);
    member.set_clock_skew_ms(one.id == own ? 0 : context->time->skew_ms(one.id.value, read_clocks(*context)));
    const auto told = programs.find(one.id.value);
    const program its = one.id == own            ? program{context->version, core::rules_level_max}
                        : told != programs.end() ? told->second
                                                 : program{};
    // Followers seldom hear from each other, so their last reports may be long out of date. Only damage is told to all.
    const peer_report report = status.leader == own || status.leader == one.id ? report_of(one.id) : peer_report{};
    member.set_is_storage_full(report.room.is_full);
    member.set_certificate_expiry_unix_ms(report.certificate_expiry_unix_ms);
    member.set_is_damaged(report_of(one.id).is_damaged);
    member.set_lacks_snapshot_room(one.id == own ? lacks_snapshot_room : report.lacks_snapshot_room);
    for (const auto& [id, copy] : offered) {
      if (copy.waiting.peer != one.id) continue;
      member.set_snapshot_bytes(copy.bytes);
      member.set_snapshot_bytes_sent(copy.bytes_sent);
    }
    member.set_version(its.version);
    member.set_rules_level_max(its.rules_level_max);
    const auto peer = std::find_if(status.peers.begin(), status.peers.end(),
                                   [&](const replication::peer_status& known) { return known.who.id == one.id; });
    if (peer == status.peers.end()) continue;
    member.set_is_linked(peer->is_linked);
    member.set_refusal(peer->refusal);
    const auto why = troubles.find(one.id.value);
    if (!peer->is_linked && why != troubles.end()) member.set_trouble(why->second);
    if (status.role != replication::node_role::leader) continue;
    member.set_match_index(peer->match);
    member.set_lag(status.last > peer->match ? status.last - peer->match : 0);
  }
  context->cluster->set(std::move(leadership));
  context->cluster->set(std::move(view));
}

}  // namespace hive
