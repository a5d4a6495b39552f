// What leaves after the commit of a cycle besides answers and work: messages, and copies of the state.
#include <algorithm>

#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/replicator/member_store.hpp"
#include "actors/replicator/replicator.hpp"
#include "core/queries/queries.hpp"
#include "replication/members/peer_codec.hpp"

namespace hive {
namespace {

/// Behind a piece of a copy no heartbeat should wait for long.
constexpr std::size_t piece_bytes_max = 256ULL << 10;
/// Measuring the room takes system calls, so a member with room does it only after so many bytes of entries.
constexpr std::uint64_t unmeasured_bytes_max = 256ULL << 10;

}  // namespace

void replicator_state::send() {
  if (commit_began) {
    const auto duration = std::chrono::duration_cast<std::chrono::microseconds>(self->clock().now() - *commit_began);
    commits.note(now_ms(), static_cast<std::uint64_t>(duration.count()));
  }
  send_messages(leaving.early_messages, leaving.messages.size());
}

void replicator_state::send_messages(std::size_t begin, std::size_t end) {
  if (begin == end) return;
  const persistence::shortage lacking = context->store->lacks();
  const bool is_unfit = is_disk_full(lacking) || is_stalled || context->store->is_behind();
  const bool is_full = !seen.is_installing && is_lasting(lacking);
  const std::uint64_t unapplied = driver ? driver->unapplied_bytes() : 0;
  unmeasured_bytes += unapplied;
  if (is_full || own_room.is_full || unmeasured_bytes > unmeasured_bytes_max) {
    own_room = member_room::of(context->store->figures(), is_full);
    unmeasured_bytes = 0;
  }
  for (std::size_t i = begin; i < end; ++i) {
    const auto& message = leaving.messages[i];
    auto wire = replication::to_wire(message.message);
    wire.set_wall_unix_ms(context->now_unix_ms());
    wire.set_is_disk_full(is_unfit);  // every release reads it as "do not hand over to me"
    wire.set_lacks_snapshot_room(lacks_snapshot_room);
    wire.set_last_backup_unix_ms(context->last_backup_unix_ms);
    wire.set_certificate_expiry_unix_ms(context->certificate_expiry_unix_s * 1000);
    wire.set_is_storage_full(is_full);
    wire.set_free_bytes(own_room.after_storing(unapplied).free_bytes);
    wire.set_reserve_bytes(own_room.reserve_bytes);
    wire.set_room_bytes(own_storage.room_bytes);
    wire.set_disk_room_bytes(own_storage.disk_room_bytes);
    wire.set_commit_us(commits.reported_us());
    wire.set_slow_hand_over_unix_ms(slow_hand_over_unix_ms);
    if (is_serving()) wire.set_log_unix_ms(log_now_unix_ms(*context));
    wire.set_digest_index(own_digest.index);
    wire.set_state_digest(own_digest.value);
    context->peers->send(message.to.value, std::move(wire));
  }
}

/// Without a driver it sends nothing else, so the others elect a leader and do without it.
void replicator_state::announce_damage() {
  if (!context->store->damage()) return;
  refresh_view();
  for (const auto& [peer, link] : outbound) {
    v1::PeerMessage wire;
    wire.set_session(link.session);
    wire.set_is_damaged(true);
    wire.set_is_disk_full(true);
    context->peers->send(peer, std::move(wire));
  }
}

void replicator_state::release() {
  try {
    follow_up();
  } catch (const std::exception& problem) {
    // Half of it is done: only what is stored is known.
    give_up_driver({errc::internal, problem.what(), {}});
  }
}

void replicator_state::follow_up() {
  // Who asks for the status next sees what is answered here.
  const bool is_change_done = std::any_of(leaving.completions.begin(), leaving.completions.end(),
                                          [&](const auto& one) { return changes.contains(one.request.value); });
  if (is_change_done) refresh_view();
  for (const auto& one : leaving.completions) complete(one);
  for (const auto& read : leaving.snapshot_reads) read_snapshot(read);
  for (const auto id : leaving.snapshots_closed) close_snapshot(id);
  if (leaving.discards_staged) discard_snapshot();
  if (leaving.write) write_snapshot(*leaving.write);
  continue_snapshot();
  if (leaving.swap) swap_snapshot(*leaving.swap);
  const auto now = now_ms();
  if (leaving.is_role_changed || (driver && driver->is_leader() && !is_serving()) || now >= view_due_ms) refresh_view();
  const bool has_work = requests->has_work() && may_propose();
  waits_for_store = has_work && context->store->is_behind();
  if (leaving.is_another_cycle_due || (has_work && !waits_for_store)) requests->request_cycle();
}

void replicator_state::complete(const replication::completion& one) {
  const std::uint64_t ticket = one.request.value;
  const auto deliver = [&](auto& waiting, auto response) {
    const auto found = waiting.find(ticket);
    if (found == waiting.end()) return;
    auto promise = std::move(found->second);
    waiting.erase(found);
    if (!one.failure) {
      promise.deliver(std::move(response));
      return;
    }
    promise.deliver(make_error(one.failure->code == errc::not_leader ? not_leader() : *one.failure));
  };
  v1::ReadBarrierResponse read;
  read.set_applied_index(one.index);
  deliver(barriers, std::move(read));
  v1::ChangeClusterResponse changed;
  changed.set_index(one.index);
  deliver(changes, std::move(changed));
}

void replicator_state::fail_waiting(const error& why) {
  requests->refuse_pending(not_leader());
  for (auto& [ticket, promise] : std::exchange(barriers, {})) promise.deliver(make_error(why));
  for (auto& [ticket, promise] : std::exchange(changes, {})) promise.deliver(make_error(why));
}

// ---- copies for followers that are too far behind

void replicator_state::read_snapshot(const replication::snapshot_read& read) {
  const auto [entry, is_new] = offered.try_emplace(read.id);
  entry->second.waiting = read;
  if (entry->second.id != 0) return read_piece(entry->second.id, read);
  if (!is_new) return;
  when_answered(
      self, self->request(copies, caf::infinite, open_copy{}),
      [this, id = read.id](const copy_info& made) {
        const auto found = offered.find(id);
        if (found == offered.end()) return self->send(copies, drop_copy{made.id});
        found->second.id = made.id;
        found->second.bytes = made.bytes;
        read_piece(made.id, found->second.waiting);
      },
      [this, id = read.id](const caf::error& failure) {
        config::logger(name)->error("cannot make a copy for a follower: {}", to_string(to_error(failure)));
        offered.erase(id);
        in_next_cycle([this, id] { driver->snapshot_failed(id); });
      });
}

void replicator_state::read_piece(std::uint64_t copy, const replication::snapshot_read& read) {
  when_answered(
      self,
      self->request(copies, caf::infinite, read_copy{copy, read.offset, std::min(read.bytes_max, piece_bytes_max)}),
      [this, read](copy_bytes& piece) {
        if (const auto found = offered.find(read.id); found != offered.end())
          found->second.bytes_sent = read.offset + piece.data.size();
        auto data = std::make_shared<std::string>(std::move(piece.data));
        in_next_cycle([this, read, data, is_last = piece.is_last] {
          driver->snapshot_bytes(read.id, read.offset, std::move(*data), is_last);
        });
      },
      [this, id = read.id](const caf::error& failure) {
        config::logger(name)->error("cannot read the copy for a follower: {}", to_string(to_error(failure)));
        in_next_cycle([this, id] { driver->snapshot_failed(id); });
      });
}

void replicator_state::close_snapshot(replication::snapshot_id id) {
  const auto found = offered.find(id);
  if (found == offered.end()) return;
  if (found->second.id != 0) self->send(copies, drop_copy{found->second.id});
  offered.erase(found);
}

// ---- a copy of another node's state for this one

void replicator_state::write_snapshot(const replication::snapshot_write& piece) {
  if (piece.offset == 0 && trouble.empty())
    config::logger(name)->info("this node is too far behind: fetching the state of the leader");
  const auto written = stage->write(piece);
  if (!written) return refuse_snapshot(written.failure());
  lacks_snapshot_room = false;
  if (piece.is_last) {
    unverified_bytes = *written;
  } else {
    in_next_cycle([this, bytes = *written] { driver->snapshot_written(bytes); });
  }
}

/// The driver waits for an answer to its last write, which comes from here.
void replicator_state::continue_snapshot() {
  if (!unverified_bytes) return;
  const auto is_done = stage->verify_more();
  if (!is_done) return refuse_snapshot(is_done.failure());
  if (!*is_done) return requests->request_cycle();
  in_next_cycle([this, bytes = *std::exchange(unverified_bytes, {})] { driver->snapshot_written(bytes); });
}

void replicator_state::refuse_snapshot(error why) {
  lacks_snapshot_room = why.code == errc::resource_exhausted;
  if (lacks_snapshot_room)
    why.message += ". A snapshot must fit beside this member's database. Free disk space, or " +
                   replacement_advice(context->config);
  if (std::exchange(trouble, why.message) != why.message)
    config::logger(name)->error("cannot take the state of the leader: {}", to_string(why));
  discard_snapshot();
  failed_at_ms = now_ms();
  in_next_cycle([this] { driver->snapshot_refused(); });
}

void replicator_state::discard_snapshot() {
  if (stage) stage->discard();
  unverified_bytes.reset();
}

void replicator_state::swap_snapshot(const replication::snapshot_swap& swap) {
  auto installed = install_copy(*context->store, stage->folder(), swap, context->config);
  if (installed) installed = check_converted(*context->store);
  if (installed) installed = requests->machine().load();
  if (installed) installed = look_at_store();
  stage->discard();
  if (!installed) {
    config::logger(name)->error("cannot put the leader's state in place: {}", to_string(installed.failure()));
    // Either state may be in place now, so that the driver must look again.
    return give_up_driver(installed.failure());
  }
  config::logger(name)->info("the leader's state is in place up to entry {}", swap.point.index);
  ++snapshots_installed;
  context->news->end_all();  // no effects say what the copy has changed
  own_digest = {};
  states = {};
  events.insert(events.begin(), [this] {
    if (auto done = driver->snapshot_installed(); !done)
      config::logger(name)->error("the installed state is refused: {}", to_string(done.failure()));
  });
  requests->request_cycle();
  // Subscribers here are behind now; the last event shows their bus how far.
  const auto snapshot = context->store->read();
  v1::ReadEventsRequest last;
  const std::uint64_t newest = core::summarize(*snapshot).event_seq_last();
  if (newest == 0) return;
  last.set_after_seq(newest - 1);
  last.set_limit(1);
  auto page = core::read_events(*snapshot, last);
  if (!page || page->events_size() == 0) return;
  core::effects jump;
  jump.events.push_back(page->events(0));
  requests->send_effects(std::move(jump));
}

}  // namespace hive
