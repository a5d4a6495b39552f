// Requests, the cycle and the driver's life. What peers say: replicator_peers.cpp; what leaves after the commit:
// replicator_effects.cpp; who leads: replicator_view.cpp.
#include "actors/replicator/replicator.hpp"

#include <algorithm>

#include <caf/actor_cast.hpp>

#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/replicator/member_store.hpp"
#include "actors/writer/writer_actor.hpp"
#include "migration/conversion.hpp"
#include "replication/log/table_log_store.hpp"

namespace hive {
namespace {

using std::chrono::milliseconds;

/// An entry holds no more, but for a single request that is larger: peers' heartbeats wait behind it.
constexpr std::uint64_t entry_bytes = 512ULL << 10;
/// It stands in memory twice, as an entry and as rows, and that must not make a commit wait for the data file.
constexpr std::uint64_t request_bytes = 64ULL << 20;
/// Between two tries to go on while the store fails.
constexpr milliseconds failure_pause{500};
constexpr milliseconds view_interval{250};
/// So long what is committed is applied before peers are heard again.
constexpr milliseconds apply_turn{10};
/// New work waits so long before the store is asked again whether its data file keeps up.
constexpr milliseconds behind_pause{5};

replication::driver_options options_of(const replicator_state& state) {
  const auto& cluster = state.context->config.cluster;
  replication::driver_options options;
  options.self = replication::node_id{cluster.node_id};
  options.address = own_endpoint(state.context->config);
  options.standing = state.folder;
  options.random_seed = state.context->incarnation + state.drivers_opened;
  options.sequence_base = state.now_ms() << 20;
  options.election_ms = cluster.election_ms;
  options.heartbeat_ms = cluster.heartbeat_ms;
  options.message_bytes_max = 1ULL << 20;
  options.trailing_entries = 100'000;
  return options;
}

/// What was proposed may be in the log of others already.
error lost_by_failure() { return {errc::unavailable, "the node could not write; try again", {}}; }

/// Runs `action`; what it throws as a value.
template <class Action>
result<void> caught(Action action) {
  try {
    action();
    return {};
  } catch (const core::table_error& problem) {
    return error{problem.code(), problem.what(), {}};
  } catch (const std::exception& problem) {
    return error{errc::internal, problem.what(), {}};
  }
}

}  // namespace

replication::time_ms replicator_state::now_ms() const {
  return static_cast<replication::time_ms>(
      std::chrono::duration_cast<milliseconds>(self->clock().now().time_since_epoch()).count());
}

// ---- requests

caf::result<v1::ReadBarrierResponse> replicator_state::on_barrier() {
  auto promise = self->make_response_promise<v1::ReadBarrierResponse>();
  const std::uint64_t ticket = ++last_ticket;
  barriers.emplace(ticket, promise);
  in_next_cycle([this, ticket] {
    if (auto asked = driver->read({ticket}); !asked) complete({{ticket}, asked.failure(), false, 0});
  });
  return promise;
}

caf::result<v1::ChangeClusterResponse> replicator_state::on_change(const v1::ChangeClusterRequest& request) {
  using replication::change_kind;
  replication::membership_change what;
  std::optional<std::uint64_t> transfer_to;
  switch (request.change_case()) {
    case v1::ChangeClusterRequest::kInit: {
      // Programs that know both would find two leaders.
      if (const std::string why = rival_of_init(); !why.empty())
        return refuse(*context, name,
                      {errc::failed_precondition,
                       "this node is a member of an existing cluster: " + why +
                           "; to create a new cluster with it, give it a different cluster.name",
                       {}});
      if (auto founded = found_alone(*context->store, context->config); !founded)
        return refuse(*context, name, founded.failure());
      founders = {};
      waits_for.clear();
      begin_anew();
      return v1::ChangeClusterResponse{};
    }
    case v1::ChangeClusterRequest::kAdd: {
      if (request.add().node_id() == 0)
        return refuse(*context, name, {errc::invalid_argument, "must be at least 1", "add.node_id"});
      const auto address = config::parse_reachable_endpoint(request.add().endpoint(), "add.endpoint");
      if (!address) return refuse(*context, name, address.failure());
      if (context->config.cluster.peers.size() == 1)
        return refuse(*context, name,
                      {errc::failed_precondition,
                       "lists only node " + std::to_string(context->config.cluster.node_id) +
                           ", which would create a second cluster if it lost its data: remove the setting, restart the "
                           "node and try again",
                       "cluster.peers"});
      what = {change_kind::add_stand_by, {request.add().node_id()}, request.add().endpoint(), false};
      break;
    }
    case v1::ChangeClusterRequest::kPromote:
      what = {change_kind::promote, {request.promote().node_id()}, {}, false};
      break;
    case v1::ChangeClusterRequest::kDemote:
      what = {change_kind::demote, {request.demote().node_id()}, {}, request.demote().is_forced()};
      break;
    case v1::ChangeClusterRequest::kRemove:
      what = {change_kind::remove, {request.remove().node_id()}, {}, request.remove().is_forced()};
      break;
    case v1::ChangeClusterRequest::kReplace: {
      const auto& replaced = request.replace();
      if (!replaced.endpoint().empty()) {
        if (const auto address = config::parse_reachable_endpoint(replaced.endpoint(), "replace.endpoint"); !address)
          return refuse(*context, name, address.failure());
      }
      what = {change_kind::replace, {replaced.node_id()}, replaced.endpoint(), replaced.is_forced()};
      break;
    }
    case v1::ChangeClusterRequest::kTransfer:
      transfer_to = request.transfer().node_id();
      break;
    case v1::ChangeClusterRequest::CHANGE_NOT_SET:
      return refuse(*context, name, {errc::invalid_argument, "the request specifies no change", "change"});
  }
  auto promise = self->make_response_promise<v1::ChangeClusterResponse>();
  const std::uint64_t ticket = ++last_ticket;
  changes.emplace(ticket, promise);
  in_next_cycle([this, ticket, what, transfer_to] {
    auto begun = transfer_to ? driver->transfer({ticket}, {*transfer_to}) : driver->change({ticket}, what);
    if (!begun) complete({{ticket}, begun.failure(), false, 0});
  });
  return promise;
}

// ---- the cycle

void replicator_state::in_next_cycle(std::function<void()> event) {
  events.push_back(std::move(event));
  requests->request_cycle();
}

void replicator_state::on_flush() {
  requests->note_woken();
  run_cycle();
}

void replicator_state::on_wake() {
  if (static_cast<std::int64_t>(now_ms()) < wakes_at_ms) return;  // of before a sooner one was asked for
  wakes_at_ms = -1;
  try {
    if (!driver && !context->store->damage()) open_driver();
    announce_damage();
    run_cycle();
  } catch (...) {
    arm_timer();  // nobody else wakes it
    throw;
  }
}

void replicator_state::run_cycle() {
  if (!driver) {
    events.clear();
    fail_waiting(not_leader());
    return arm_timer();
  }
  if (!hellos.empty()) {
    events.emplace_back([this] {
      for (auto& hello : std::exchange(hellos, {})) admit(hello);
    });
  }
  const bool has_heard = !events.empty();
  requests->run_cycle();
  // Those who wait for an acknowledgement have it.
  if (has_heard && driver && driver->is_behind()) requests->run_cycle();
  if (driver && driver->is_behind()) requests->request_cycle();
  arm_timer();
}

void replicator_state::begin(core::table_transaction& tables) {
  transaction = &tables;
  log.emplace(tables);
  leaving = {};
  driver->begin_cycle(now_ms(), *log, *this);
  if (!is_started) {
    is_started = true;
    if (auto started = driver->start(); !started)
      throw core::table_error(started.failure().code, started.failure().message);
  }
  close_old_links();
  applies_until = std::chrono::steady_clock::now() + apply_turn;
  if (events.empty()) driver->apply();
  for (const auto& event : std::exchange(events, {})) event();
  if (now_ms() >= driver->next_deadline_ms()) driver->tick();
  requests->machine().keep_time(driver->is_leader());
  if (!driver->is_leader()) requests->refuse_pending(not_leader());
  if (const auto why = undecided()) requests->refuse_pending(*why);
}

bool replicator_state::may_propose() const {
  // Sessions begin with the leadership: what waits stays until it is told.
  return requests->has_room_in_flight() && driver->takes_commands() && !undecided();
}

bool replicator_state::takes_entry() const { return may_propose() && !context->store->is_behind(); }

std::uint64_t replicator_state::entry_bytes_max() const { return entry_bytes; }

std::uint64_t replicator_state::request_bytes_max() const { return request_bytes; }

void replicator_state::submit(core::table_transaction&) {
  std::vector<std::string> entries;
  entries.push_back(requests->maker()->take_payload());
  // It may be applied at once: a lone voter is its own majority. Whatever is executed behind an entry that is not in
  // the log would be wrong, so that a refusal ends the leadership.
  if (auto submitted = driver->submit({}, std::move(entries)); !submitted)
    throw core::table_error(errc::internal, "an entry cannot be appended: " + submitted.failure().message);
}

void replicator_state::apply(replication::log_index index, const replication::log_entry& entry) {
  try {
    if (migration::is_old_entry(requests->machine().state().rules_level, index, entry.payload)) {
      const error why = needs_conversion("entry " + std::to_string(index) + " of the log");
      throw core::contradiction{why.code, why.message};
    }
    requests->apply(index, entry.payload, *transaction);
  } catch (const core::contradiction& found) {
    // No further try helps, and nothing behind this entry may be applied.
    self->quit(make_error(error{found.code(), found.what(), {}}));
    throw;
  }
  const std::uint64_t digest = requests->machine().state().digest;
  if (index % replication::state_check::interval != 0 || digest == 0) return;
  own_digest = {index, digest};
  states.note({context->config.cluster.node_id}, own_digest);
}

cycle_changes replicator_state::end() {
  leaving = driver->end_cycle();
  log.reset();
  if (driver->failure()) throw core::table_error(driver->failure()->code, driver->failure()->message);
  send_messages(0, leaving.early_messages);
  commit_began = driver->must_be_durable() ? std::optional{self->clock().now()} : std::nullopt;
  if (driver->must_be_durable()) return cycle_changes::original;
  return driver->has_changes() ? cycle_changes::derived : cycle_changes::none;
}

void replicator_state::fail(const error& why, std::vector<pending_write>&& writes) {
  log.reset();
  give_up_driver(why);
  writer::refuse(std::move(writes), lost_by_failure());
}

void replicator_state::arm_timer() {
  const auto now = static_cast<std::int64_t>(now_ms());
  std::int64_t deadline = now + failure_pause.count();
  if (driver) {
    const auto pause = waits_for_store ? behind_pause : view_interval;
    deadline = std::min(static_cast<std::int64_t>(driver->next_deadline_ms()), now + pause.count());
    deadline = std::max(deadline, now + 1);
  }
  if (wakes_at_ms >= 0 && wakes_at_ms <= deadline) return;  // an earlier message will look again
  wakes_at_ms = deadline;
  self->delayed_send(self, milliseconds(deadline - now), replicator_wake{});
}

// ---- the driver's life

void replicator_state::open_driver() {
  result<void> loaded;
  const auto look = [&] {
    // Even a swap that has failed may have left the state of an older leader in place.
    if (drivers_opened != 0) loaded = check_converted(*context->store);
    if (!loaded && loaded.failure().code == errc::failed_precondition) self->quit(make_error(loaded.failure()));
    if (loaded) loaded = requests->machine().load();
    if (loaded) loaded = look_at_store();
  };
  if (auto read = caught(look); !read) loaded = read;
  if (!loaded) {
    if (trouble != loaded.failure().message)
      config::logger(name)->error("cannot read the tables: {}", to_string(loaded.failure()));
    trouble = loaded.failure().message;
    return;
  }
  ++drivers_opened;
  driver = std::make_unique<replication::driver>(options_of(*this));
  fit_log_to_room(context->store->figures());
  is_started = false;
  events.clear();
  for (const auto& [peer, up] : outbound) link(peer);
}

void replicator_state::await_founders() {
  const auto named = founders_of(context->config);
  const auto found = standing_of(*context->store);
  if (!named || !found || found->is_founded || named->members.size() < 2) return;
  founders = *named;
  for (auto& one : founders.members) {
    if (one.id.value == context->config.cluster.node_id) one.folder = folder.folder;
  }
  waits_for = "the other nodes in cluster.peers";
}

result<void> replicator_state::look_at_store() {
  auto found = standing_of(*context->store);
  if (!found) return found.failure();
  standing = *found;
  context->fits_two_databases = standing.fits_two_databases;
  return {};
}

void replicator_state::give_up_driver(const error& why) {
  if (trouble != why.message) config::logger(name)->error("replication stands still: {}", to_string(why));
  trouble = why.message;
  failed_at_ms = now_ms();
  if (context->probe != nullptr) context->probe->batch_failed(why.code);
  drop_driver();
}

void replicator_state::drop_driver() {
  driver.reset();
  events.clear();
  for (const auto& [id, copy] : std::exchange(offered, {})) {
    if (copy.id != 0) self->send(copies, drop_copy{copy.id});
  }
  discard_snapshot();
  set_serving(false);
  seen = {};
  fail_waiting(lost_by_failure());
  refresh_view();
}

void replicator_state::on_sinks(const ledger_sinks_ptr& sinks) {
  requests->sender().open(sinks);
  if (is_serving()) tell_leadership();  // a lone voter may lead before anybody can be told
}

replicator_actor::behavior_type replicator(replicator_actor::stateful_pointer<replicator_state> self,
                                           service_context_ptr context, copy_server_actor copies,
                                           const replication::peer_standing& folder) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.copies = std::move(copies);
  state.requests.emplace(replicator_state::name, state.context, std::make_shared<entry_machine>(state.context), state,
                         wake_ups_of(self));
  state.stage.emplace(state.context->config, *state.context->store);
  state.stage->discard();
  state.folder = folder;
  state.await_founders();
  state.open_driver();
  state.requests->request_cycle();
  return {
      on_ledger_request(self),
      guarded(self, [&state](flush_batch) { state.on_flush(); }),
      on_flush_effects(self),
      on_session_closed(self),
      guarded(self, [&state](const ledger_sinks_ptr& sinks) { state.on_sinks(sinks); }),
      guarded(self, [&state](v1::PeerMessage& message) { state.on_message(message); }),
      guarded(self, [&state](peer_up up) { state.on_up(up); }),
      guarded(self, [&state](peer_down down) { state.on_down(down); }),
      guarded(self, [&state](const peer_trouble& told) { state.on_trouble(told); }),
      guarded(self, [&state](const v1::PeerHelloRequest& request) { return state.on_hello(request); }),
      guarded(self, [&state](const v1::ChangeClusterRequest& request) { return state.on_change(request); }),
      guarded(self, [&state](const v1::ReadBarrierRequest&) { return state.on_barrier(); }),
      guarded(self, [&state](replicator_wake) { state.on_wake(); }),
  };
}

}  // namespace hive
