// What peers say: greetings, messages, links that come and go; and how founders find each other.
#include <algorithm>

#include <caf/actor_cast.hpp>

#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/replicator/member_store.hpp"
#include "actors/replicator/replicator.hpp"
#include "core/state/rules_level.hpp"
#include "replication/members/peer_codec.hpp"

namespace hive {
namespace {

/// Nodes that greet and are not known as members: those that are being added.
constexpr std::size_t greeters_max = 64;
constexpr std::size_t version_bytes_max = 64;
constexpr std::size_t events_max = 100'000;

}  // namespace

error replicator_state::refuse_hello(const v1::PeerHelloRequest& request, error why) {
  const auto now = std::chrono::steady_clock::now();
  const bool is_known = refused_hellos.contains(request.node_id()) || refused_hellos.size() < greeters_max;
  if (is_known && refused_hellos[request.node_id()].allows(why.message, now))
    config::logger(name)->warn("peer refused node={} endpoint={}: {}", request.node_id(),
                               request.endpoint().substr(0, 256), why.message);
  return why;
}

std::optional<error> replicator_state::complaint_about(const v1::PeerHelloRequest& request) const {
  const auto& cluster = context->config.cluster;
  const std::string version = request.version().substr(0, version_bytes_max);
  if (request.cluster() != cluster.name)
    return error{errc::failed_precondition, "this node belongs to the cluster \"" + cluster.name + "\"", "cluster"};
  if (request.receiver_id() != cluster.node_id)
    return error{errc::failed_precondition, "this is node " + std::to_string(cluster.node_id), "receiver_id"};
  if (request.node_id() == 0 || request.node_id() == cluster.node_id)
    return error{errc::invalid_argument, "the peer's node id is 0 or the same as this node's", "node_id"};
  if (std::max(request.rules_level(), request.rules_level_max()) < needed_rules())
    return error{errc::failed_precondition,
                 "node " + std::to_string(request.node_id()) + " has version " + version +
                     ", which does not support rules level " + std::to_string(needed_rules()) + " of node " +
                     std::to_string(cluster.node_id) + ": upgrade it",
                 "rules_level"};
  if (request.rules_level() > core::rules_level_max)
    return error{errc::failed_precondition,
                 "node " + std::to_string(cluster.node_id) + " has version " + context->version +
                     ", which does not support rules level " + std::to_string(request.rules_level()) + " of node " +
                     std::to_string(request.node_id()) + ": upgrade it",
                 "rules_level"};
  if (request.standing().folder() == 0) return error{errc::invalid_argument, "is missing", "standing.folder"};
  if (standing.has_own_work)
    return error{errc::failed_precondition,
                 "this node has its own tasks, which joining the cluster would overwrite: start it with an empty data "
                 "folder, or give it a different cluster.name and run hivectl cluster init",
                 "lineage"};
  if (standing.lineage != 0 && request.lineage() != 0 && request.lineage() != standing.lineage)
    return error{errc::failed_precondition,
                 "its cluster \"" + cluster.name +
                     "\" is a different cluster with the same name: they were created or recovered separately. Empty "
                     "the data folder of the node that should join, then add it again",
                 "lineage"};
  if (!config::parse_endpoint(request.endpoint(), "endpoint"))
    return error{errc::invalid_argument, "its endpoint cannot be read", "endpoint"};
  return std::nullopt;
}

caf::result<v1::PeerHelloResponse, caf::strong_actor_ptr> replicator_state::on_hello(
    const v1::PeerHelloRequest& request) {
  if (const auto damage = context->store->damage())
    return refuse(*context, name, {errc::unavailable, damage->message, {}});
  const auto told = replication::from_wire(request.standing());
  const auto& cluster = context->config.cluster;
  if (told && told->has_log() && !standing.is_founded && request.cluster() == cluster.name &&
      request.receiver_id() == cluster.node_id)
    told_members = told->members;
  if (auto wrong = complaint_about(request)) return refuse(*context, name, refuse_hello(request, std::move(*wrong)));
  if (!told) return refuse(*context, name, refuse_hello(request, told.failure()));
  if (auto met = meet_founder(request.node_id(), *told); !met) {
    // A member that is none of the founders is reached by nobody else who is empty.
    note_greeter(request);
    // From a log it learns which folder the cluster knows of this node.
    if (driver)
      in_next_cycle([this, peer = request.node_id(), told = *told] {
        static_cast<void>(driver->meet({peer}, told, is_at_address(peer, told).value_or(false)));
      });
    return refuse(*context, name, refuse_hello(request, met.failure()));
  }
  if (hellos.size() >= greeters_max) return refuse(*context, name, {errc::unavailable, "this node is not ready", {}});
  auto answer = self->make_response_promise<v1::PeerHelloResponse, caf::strong_actor_ptr>();
  hellos.push_back({request, *told, answer});
  requests->request_cycle();
  return answer;
}

/// So that it is reached too, and knows with which folder this node is here.
void replicator_state::note_greeter(const v1::PeerHelloRequest& request) {
  const std::uint64_t peer = request.node_id();
  if (greeters.contains(peer) || greeters.size() < greeters_max) greeters[peer] = {request.endpoint(), now_ms()};
  view_due_ms = 0;
}

std::string replicator_state::rival_of_init() const {
  if (std::string why = driver ? driver->status().exclusion : ""; !why.empty()) return why;
  const std::uint64_t own = context->config.cluster.node_id;
  if (standing.is_founded || told_members.find({own}) == nullptr) return {};
  return "start it with an empty data folder, then run: hivectl cluster replace " + std::to_string(own);
}

std::optional<bool> replicator_state::is_at_address(std::uint64_t peer, const replication::peer_standing& told) const {
  const auto found = outbound.find(peer);
  return found == outbound.end() ? std::nullopt : std::optional{found->second.process == told.process};
}

void replicator_state::admit(waiting_hello& hello) {
  const auto& request = hello.request;
  const std::uint64_t peer = request.node_id();
  const auto is_there = is_at_address(peer, hello.told);
  // Of one that has just started anew the connection to the process before ends in a moment; it asks again.
  if (is_there == false) {
    const error why{errc::unavailable,
                    "another process with the same node id is connected. If this persists, two nodes are running on "
                    "copies of one data folder: stop the one that is not at the member's address",
                    {}};
    hello.answer.deliver(refuse(*context, name, refuse_hello(request, why)));
    return;
  }
  note_greeter(request);
  if (auto met = driver->meet({peer}, hello.told, is_there.value_or(false)); !met) {
    hello.answer.deliver(refuse(*context, name, refuse_hello(request, met.failure())));
    return;
  }
  if (programs.contains(peer) || programs.size() < greeters_max)
    programs[peer] = {request.version().substr(0, version_bytes_max),
                      std::max(request.rules_level(), request.rules_level_max())};
  if (const auto before = inbound.find(peer); before != inbound.end()) inbound_sender.erase(before->second);
  const std::uint64_t session = ++last_session;
  inbound[peer] = session;
  admitted[peer] = hello.told;
  inbound_sender[session] = peer;
  link(peer);
  v1::PeerHelloResponse response;
  response.set_session(session);
  response.set_incarnation(context->incarnation);
  response.set_version(context->version);
  hello.answer.deliver(std::move(response), caf::actor_cast<caf::strong_actor_ptr>(self->address()));
}

result<void> replicator_state::meet_founder(std::uint64_t peer, const replication::peer_standing& told) {
  using replication::node_id;
  if (founders.members.empty()) return {};
  const std::string who = "node " + std::to_string(peer);
  const node_id own{context->config.cluster.node_id};
  if (told.has_log()) {
    const auto* as_known = told.members.find(own);
    // The folder of a node that was added is written down once it has let the leader in.
    if (as_known != nullptr && as_known->role == replication::member_role::stand_by && as_known->folder == 0)
      return join_log();
    if (as_known == nullptr || as_known->folder != folder.folder) {
      waits_for = who +
                  " belongs to a cluster in which this node is not a member or had a different data folder. An empty "
                  "node does not join automatically: run hivectl cluster replace " +
                  std::to_string(own.value) +
                  ", or hivectl cluster add. If that cluster no longer exists, restart this node";
      return error{errc::failed_precondition, "this node's data folder is empty: " + waits_for, "standing.folder"};
    }
    // As it was founded, or it is this node's to catch up with.
    return told.members_index == replication::founding_index ? found_cluster(told.members) : join_log();
  }
  // Its clients would be told of an empty cluster at the addresses of their own.
  if (!told_members.members.empty())
    return error{errc::failed_precondition, "this node will not create a new cluster: " + waits_for, "standing.folder"};
  const auto found = std::find_if(founders.members.begin(), founders.members.end(),
                                  [&](const replication::member& one) { return one.id.value == peer; });
  if (found == founders.members.end())
    return error{errc::failed_precondition, who + " is not listed in cluster.peers", "cluster.peers"};
  found->folder = told.folder;
  foundings[peer] = told.founding;
  const std::uint64_t own_founding = founding();
  std::string missing;
  std::string others;  // who would found another cluster, or none yet
  for (const auto& one : founders.members) {
    std::string& list = one.folder == 0 ? missing : others;
    if (one.folder != 0 && (one.id == own || foundings[one.id.value] == own_founding)) continue;
    list += (list.empty() ? "node " : ", node ") + std::to_string(one.id.value);
  }
  if (missing.empty() && others.empty()) return found_cluster(founders);
  waits_for = missing.empty() ? "the other nodes in cluster.peers; " + others +
                                    " must be able to reach all of them and have the same cluster.peers"
                              : "the other nodes in cluster.peers; missing: " + missing;
  return error{errc::unavailable,
               "this node's cluster has not formed yet: it is waiting for " + (missing.empty() ? others : missing),
               {}};
}

std::uint64_t replicator_state::founding() const {
  const bool is_known = std::none_of(founders.members.begin(), founders.members.end(),
                                     [](const replication::member& one) { return one.folder == 0; });
  const bool would_found = is_known && !founders.members.empty() && told_members.members.empty();
  return would_found ? lineage_of(context->config, founders) : 0;
}

result<void> replicator_state::join_log() {
  founders = {};
  waits_for.clear();
  return {};
}

result<void> replicator_state::found_cluster(const replication::configuration& members) {
  if (auto founded = found_together(*context->store, context->config, members); !founded) return founded;
  config::logger(name)->info("the cluster is founded members={}", members.members.size());
  founders = {};
  waits_for.clear();
  begin_anew();
  return {};
}

/// The store was changed outside of a cycle.
void replicator_state::begin_anew() {
  drop_driver();
  open_driver();
  requests->request_cycle();
}

void replicator_state::on_message(v1::PeerMessage& message) {
  const auto from = inbound_sender.find(message.session());
  if (from == inbound_sender.end() || events.size() >= events_max) return;  // of an old link; Raft repeats it
  if (message.wall_unix_ms() != 0) context->time->hear(from->second, message.wall_unix_ms(), read_clocks(*context));
  if (message.log_unix_ms() != 0)
    context->time->hear_leader(from->second, message.log_unix_ms(), read_clocks(*context));
  const member_room room{message.is_storage_full(), message.free_bytes(), message.reserve_bytes()};
  peer_reports[from->second] = {message.is_disk_full(),
                                message.is_damaged(),
                                message.lacks_snapshot_room(),
                                room,
                                message.certificate_expiry_unix_ms(),
                                message.room_bytes(),
                                message.disk_room_bytes(),
                                message.commit_us()};
  if (message.is_damaged()) return;
  slow_hand_over_unix_ms = std::max(slow_hand_over_unix_ms, message.slow_hand_over_unix_ms());
  note_backup(*context, message.last_backup_unix_ms());
  states.note({from->second}, {message.digest_index(), message.state_digest()});
  auto decoded = replication::from_wire(std::move(message));
  if (!decoded) return warn_refused(from->second, to_string(decoded.failure()));
  if (!std::holds_alternative<replication::peer_news>(decoded->body)) leader_heard_ms = now_ms();
  auto shared = std::make_shared<replication::peer_message>(std::move(*decoded));
  in_next_cycle([this, peer = from->second, shared] {
    if (auto taken = driver->receive({peer}, std::move(*shared)); !taken)
      warn_refused(peer, to_string(taken.failure()));
  });
}

std::uint32_t replicator_state::known_rules() const {
  std::uint32_t level = core::rules_level_max;
  if (requests->machine().state().rules_level >= level) return level;  // but for an upgrade
  const auto status = driver->status();
  if (status.is_change_pending) return 0;  // who is replaced is no member for a moment
  for (const auto& one : status.members.members) {
    const std::uint64_t peer = one.id.value;
    if (peer == context->config.cluster.node_id) continue;
    const auto said = admitted.find(peer);
    const auto link = outbound.find(peer);
    const auto known = programs.find(peer);
    // Said by the very process that is connected: another one may be of an older version.
    if (said == admitted.end() || link == outbound.end() || said->second.process != link->second.process ||
        known == programs.end())
      return 0;
    level = std::min(level, known->second.rules_level_max);
  }
  return level;
}

/// A peer repeats what it was refused, ten times a second.
void replicator_state::warn_refused(std::uint64_t peer, const std::string& why) {
  if (refused_messages[peer].allows(why, std::chrono::steady_clock::now()))
    config::logger(name)->warn("message refused node={}: {}", peer, why);
}

void replicator_state::on_up(peer_up up) {
  outbound[up.node_id] = up;
  troubles.erase(up.node_id);
  config::logger(name)->debug("peer connected node={}", up.node_id);
  in_next_cycle([this, up] { driver->note_refusal({up.node_id}, {}); });
  link(up.node_id);
}

void replicator_state::on_down(peer_down down) {
  if (outbound.erase(down.node_id) == 0) return;
  config::logger(name)->debug("peer lost node={}", down.node_id);
  if (const auto stranger = greeters.find(down.node_id); stranger != greeters.end())
    stranger->second.heard_ms = now_ms();
  in_next_cycle([this, down] { driver->close_link({down.node_id}); });
}

void replicator_state::on_trouble(const peer_trouble& told) {
  if (troubles.contains(told.node_id) || troubles.size() < greeters_max)
    troubles[told.node_id] = told.field == "rules_level" ? other_rules_trouble : told.why;
  if (told.field == replication::older_folder_field)
    in_next_cycle([this, told] { driver->note_refusal({told.node_id}, told.why); });
  if (told.is_gone) in_next_cycle([this, told] { driver->suspect({told.node_id}); });
}

/// Both directions lead to one process of the peer: while it starts anew, one may still be that of the process before.
void replicator_state::link(std::uint64_t peer) {
  const auto in = inbound.find(peer);
  const auto out = outbound.find(peer);
  if (in == inbound.end() || out == outbound.end() || admitted[peer].process != out->second.process) return;
  in_next_cycle([this, peer, in = in->second, out = out->second.session, told = admitted[peer]] {
    // Nobody says hello again over a link that stays, and this may be another driver; or somebody else spoke last.
    if (knows_rules(peer) && driver->meet({peer}, told)) driver->open_link({peer}, in, out);
  });
}

std::uint32_t replicator_state::needed_rules() const {
  return std::max(requests->machine().state().rules_level, core::rules_level_min);
}

bool replicator_state::knows_rules(std::uint64_t peer) const {
  const auto known = programs.find(peer);
  return known == programs.end() || known->second.rules_level_max >= needed_rules();
}

/// Members all know the rules that are raised; others may have been linked before.
void replicator_state::close_old_links() {
  if (std::exchange(linked_rules, requests->machine().state().rules_level) == requests->machine().state().rules_level)
    return;
  for (const auto& [peer, known] : programs) {
    if (!knows_rules(peer)) driver->close_link({peer});
  }
}

}  // namespace hive
