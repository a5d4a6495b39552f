#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <caf/response_promise.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <caf/typed_response_promise.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/peer_network.hpp"
#include "actors/context/service_context.hpp"
#include "actors/replicator/leader_choice.hpp"
#include "actors/replicator/member_store.hpp"
#include "actors/replicator/snapshot_stage.hpp"
#include "actors/writer/writer.hpp"
#include "config/repeated_line.hpp"
#include "replication/driver/driver.hpp"
#include "replication/log/table_log_store.hpp"
#include "replication/members/state_check.hpp"

namespace hive {

/// The single writer of a member of a cluster: takes the ledger's place. Whatever waits in its mailbox, requests,
/// peers' messages and timers, becomes one cycle of the replication driver, in one transaction with one fsync; nothing
/// is answered or sent before it is on disk, here or with a majority. While the node leads, the requests of a cycle
/// become an entry of the log, which is executed here before it goes on its way to a majority. It blocks in fsync,
/// so it runs on network_loop::blocking_unit().
///
/// If the store fails, the driver is given up and begun anew from what is stored, until it works. Whatever is thrown,
/// the next wake-up is set.
struct replicator_state : ordering, replication::state_machine {
  static inline const char* const name = "replicator";
  using pointer = replicator_actor::stateful_pointer<replicator_state>;

  // ---- from the facades
  caf::result<v1::ChangeClusterResponse> on_change(const v1::ChangeClusterRequest& request);
  caf::result<v1::ReadBarrierResponse> on_barrier();

  // ---- from the peers (replicator_peers.cpp)
  struct waiting_hello {
    v1::PeerHelloRequest request;
    replication::peer_standing told;
    caf::typed_response_promise<v1::PeerHelloResponse, caf::strong_actor_ptr> answer;
  };
  caf::result<v1::PeerHelloResponse, caf::strong_actor_ptr> on_hello(const v1::PeerHelloRequest& request);
  /// What is wrong with a hello whatever the log says; none: nothing is.
  [[nodiscard]] std::optional<error> complaint_about(const v1::PeerHelloRequest& request) const;
  error refuse_hello(const v1::PeerHelloRequest& request, error why);
  void note_greeter(const v1::PeerHelloRequest& request);
  /// Why `cluster init` would make a second cluster beside one that counts on this node; empty: none is known.
  [[nodiscard]] std::string rival_of_init() const;
  void admit(waiting_hello& hello);
  /// Whether the process that says so is the one at the member's address; nothing: nobody is reached there.
  [[nodiscard]] std::optional<bool> is_at_address(std::uint64_t peer, const replication::peer_standing& told) const;
  /// As long as this node is a founder whose cluster was not founded: once all others have said that they are new too
  /// and would found the same one, it is. Until then nobody is let in, and a founder that meets a log founds nothing.
  /// Whoever has a log says nothing like that any more. So there is never another cluster of these founders, whichever
  /// of their disks is emptied meanwhile.
  result<void> meet_founder(std::uint64_t peer, const replication::peer_standing& told);
  /// The lineage of the cluster that it would found; 0: it is no founder, has not heard of all others, or has met a
  /// log.
  [[nodiscard]] std::uint64_t founding() const;
  result<void> found_cluster(const replication::configuration& members);
  result<void> join_log();
  void await_founders();
  void begin_anew();
  void on_message(v1::PeerMessage& message);
  void on_up(peer_up up);
  void on_down(peer_down down);
  void on_trouble(const peer_trouble& told);
  void warn_refused(std::uint64_t peer, const std::string& why);
  [[nodiscard]] bool knows_rules(std::uint64_t peer) const;
  /// The rules level that a peer must know.
  [[nodiscard]] std::uint32_t needed_rules() const;
  void close_old_links();

  // ---- the cycle
  void on_flush();
  void on_wake();
  void on_sinks(const ledger_sinks_ptr& sinks);
  void in_next_cycle(std::function<void()> event);
  void run_cycle();
  void arm_timer();

  // ---- the cycle's parts, for the writer: events, one entry, and what leaves after the commit
  void begin(core::table_transaction& tables) override;
  [[nodiscard]] bool takes_entry() const override;
  [[nodiscard]] std::uint64_t entry_bytes_max() const override;
  [[nodiscard]] std::uint64_t request_bytes_max() const override;
  [[nodiscard]] std::uint32_t known_rules() const override;
  void submit(core::table_transaction&) override;
  cycle_changes end() override;
  void send() override;
  void send_messages(std::size_t begin, std::size_t end);
  void release() override;
  void fail(const error& why, std::vector<pending_write>&& writes) override;
  [[nodiscard]] bool may_find_room() const override;
  [[nodiscard]] std::optional<member_room> followers_room() const override;
  [[nodiscard]] bool waits_for_snapshot() const override { return is_log_crowding; }
  [[nodiscard]] bool serves() const override { return is_serving() && driver && driver->is_leader(); }
  /// An entry that is committed.
  void apply(replication::log_index index, const replication::log_entry& entry) override;
  [[nodiscard]] bool has_time() override { return std::chrono::steady_clock::now() < applies_until; }

  // ---- the driver's life
  void open_driver();
  result<void> look_at_store();
  void give_up_driver(const error& why);
  void drop_driver();
  void link(std::uint64_t peer);

  // ---- what leaves after the commit (replicator_effects.cpp)
  void follow_up();
  void complete(const replication::completion& one);
  void fail_waiting(const error& why);
  void read_snapshot(const replication::snapshot_read& read);
  void read_piece(std::uint64_t copy, const replication::snapshot_read& read);
  void close_snapshot(replication::snapshot_id id);
  void write_snapshot(const replication::snapshot_write& piece);
  void continue_snapshot();
  void refuse_snapshot(error why);
  void discard_snapshot();
  void announce_damage();
  void swap_snapshot(const replication::snapshot_swap& swap);

  // ---- who leads (replicator_view.cpp)
  /// Looks at who leads and who belongs to the cluster, and tells who must know.
  void refresh_view();
  /// It leads, and has applied all that was committed before.
  [[nodiscard]] bool is_serving() const { return requests->is_leading(); }
  void set_serving(bool is_leader);
  /// It could make an entry, if the store kept up.
  [[nodiscard]] bool may_propose() const;
  void tell_leadership();
  void forget_silent_leader();
  void watch_commits(const replication::driver_status& before);
  void introduce();
  void reach_peers(const replication::driver_status& status);
  void describe(const replication::driver_status& status);
  void measure(const replication::driver_status& status) const;
  /// A node whose state most voters contradict ends, and does not start again with these data.
  void compare_states();
  /// Set while the states differ and none can have a majority: why no entry is made.
  [[nodiscard]] std::optional<error> undecided() const;
  [[nodiscard]] bool is_disk_full(persistence::shortage lacking) const;
  [[nodiscard]] bool is_disk_full() const { return is_disk_full(context->store->lacks()); }
  void fit_log_to_room(const persistence::storage_figures& storage);
  [[nodiscard]] voter_disk disk_of(const replication::peer_status& peer) const;
  [[nodiscard]] cluster_disks compare_disks() const;
  void hand_over_if_unfit(const cluster_disks& disks);
  [[nodiscard]] error not_leader() const;

  [[nodiscard]] replication::time_ms now_ms() const;

  pointer self = nullptr;
  service_context_ptr context;
  copy_server_actor copies;
  std::optional<writer> requests;
  std::optional<snapshot_stage> stage;
  std::unique_ptr<replication::driver> driver;  // null: it failed, and is tried again
  bool is_started = false;                      // the driver's first cycle was
  std::uint64_t drivers_opened = 0;
  std::string trouble;  // why it failed last
  replication::time_ms failed_at_ms = 0;

  std::vector<std::function<void()>> events;  // of the next cycle
  std::vector<waiting_hello> hellos;          // the same, but they wait for a driver too
  std::int64_t wakes_at_ms = -1;

  core::table_transaction* transaction = nullptr;   // of the cycle
  std::optional<replication::table_log_store> log;  // in it
  replication::effects leaving;                     // of the cycle
  std::chrono::steady_clock::time_point applies_until;
  bool waits_for_store = false;  // the last one left work, since the data file is behind
  std::uint64_t last_ticket = 0;
  std::map<std::uint64_t, caf::typed_response_promise<v1::ReadBarrierResponse>> barriers;   // by ticket
  std::map<std::uint64_t, caf::typed_response_promise<v1::ChangeClusterResponse>> changes;  // by ticket

  // peers
  std::uint64_t last_session = 0;
  std::map<std::uint64_t, std::uint64_t> inbound;                // node -> session that we chose
  std::map<std::uint64_t, std::uint64_t> inbound_sender;         // that session -> node
  std::map<std::uint64_t, peer_up> outbound;                     // by node
  std::map<std::uint64_t, replication::peer_standing> admitted;  // what those of `inbound` said of themselves
  struct program {
    std::string version;
    std::uint32_t rules_level_max = 0;
  };
  std::uint32_t linked_rules = 0;             // when links were looked at last
  std::map<std::uint64_t, program> programs;  // of those that said hello last, by node
  struct greeter {
    std::string endpoint;
    replication::time_ms heard_ms = 0;  // last
  };
  std::map<std::uint64_t, greeter> greeters;      // not members, as far as we know
  std::map<std::uint64_t, std::string> troubles;  // why a peer is not reached
  struct peer_report {
    bool is_unfit = false;  // to lead
    bool is_damaged = false;
    bool lacks_snapshot_room = false;
    member_room room = {};
    std::int64_t certificate_expiry_unix_ms = 0;
    std::uint64_t room_bytes = 0;  // 0: not reported yet
    std::uint64_t disk_room_bytes = 0;
    std::uint64_t commit_us = 0;
  };
  std::map<std::uint64_t, peer_report> peer_reports;  // as they said last
  [[nodiscard]] peer_report report_of(replication::node_id peer) const {
    const auto found = peer_reports.find(peer.value);
    return found == peer_reports.end() ? peer_report{} : found->second;
  }
  persistence::storage_figures own_storage;                         // as of the last view
  bool is_stalled = false;                                          // as of the last view
  member_room own_room;                                             // as it was measured last
  std::uint64_t unmeasured_bytes = 0;                               // of entries since then, roughly
  std::map<std::uint64_t, config::repeated_line> refused_hellos;    // by who said them
  std::map<std::uint64_t, config::repeated_line> refused_messages;  // by linked peer
  std::vector<peer_network::peer> reached;
  store_standing standing;            // of the store as it was found, or got from the leader
  replication::peer_standing folder;  // of this start
  std::string introduced;             // as it was told to the network last
  /// Those that this node waits for; none: it is founded, or not by them.
  replication::configuration founders;
  std::map<std::uint64_t, std::uint64_t> foundings;  // the lineage that each of them would found, as it said last
  std::string waits_for;                             // why they are not all new

  /// The members as they were told last to this node while it had no log, by one that has.
  replication::configuration told_members;
  replication::time_ms leader_heard_ms = 0;  // of a node without a vote, to which only a leader sends more than news

  // the states of the members
  replication::state_digest own_digest;
  replication::state_check states;
  std::optional<replication::state_check::difference> difference;
  config::repeated_line difference_line;

  // snapshots that followers pull
  struct offered_copy {
    std::uint64_t id = 0;                // 0: being made
    replication::snapshot_read waiting;  // the latest pull; a follower repeats it until the copy is made
    std::uint64_t bytes = 0;
    std::uint64_t bytes_sent = 0;
  };
  std::map<replication::snapshot_id, offered_copy> offered;
  bool is_log_crowding = false;  // the log that is kept for one of them has nearly reached the reserve

  // a snapshot that this node pulls
  std::optional<std::uint64_t> unverified_bytes;  // its size, once it is complete and until it is verified
  bool lacks_snapshot_room = false;

  // who leads, as told
  replication::driver_status seen;
  replication::time_ms view_due_ms = 0;
  replication::time_ms commits_watched_ms = 0;
  std::uint64_t commit_wait_ms = 0;  // how long it has led with pending entries since the last commit
  std::string commit_trouble;        // who holds up commits; empty until they have waited too long
  replication::time_ms hand_over_due_ms = 0;
  std::int64_t slow_hand_over_unix_ms = 0;  // the last one of any member, in the log's time; 0: none is known
  commit_times commits;
  std::optional<std::chrono::steady_clock::time_point> commit_began;  // of this cycle, if it must be durable
  std::uint64_t leader_changes = 0;
  config::repeated_line role_line;
  std::uint64_t snapshots_installed = 0;
};

/// The store must be prepared (actors/replicator/member_store.hpp).
replicator_actor::behavior_type replicator(replicator_actor::stateful_pointer<replicator_state> self,
                                           service_context_ptr context, copy_server_actor copies,
                                           const replication::peer_standing& folder);

}  // namespace hive
