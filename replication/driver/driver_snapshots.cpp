// Snapshots: metadata through the library, the state out of band.
#include <algorithm>

#include "replication/driver/driver.hpp"
#include "replication/raft/raft_convert.hpp"

namespace hive::replication {

namespace {

/// Chunk retries without progress before an installation is given up.
constexpr std::uint32_t stalled_retries = 4;

}  // namespace

// ---- sender

void driver::offer_snapshot(node_id to, const raft_message& message) {
  const auto& request = message.install_snapshot;
  awaited_snapshots_[to] = request.last_index;
  if (!links_.is_open(to)) return;
  if (request.last_index != snapshot_.index || request.last_term != snapshot_.term) {
    failure_ = error{errc::internal, "the library offers a snapshot that is not the stored one", {}};
    return;
  }
  ++counters_.snapshots_offered;
  send(to, install_snapshot{request.term, snapshot_, offers_.add(to, snapshot_.index, now_)});
}

/// The library takes a snapshot for failed when its own index is rejected. But it sends heartbeats with the index of
/// the newest snapshot, so it gives up on a peer that is still fetching, or waits install_ms_max for one that has
/// stopped.
void driver::correct_rejection(node_id from, append_result& message) {
  if (message.rejected_index == 0 || !is_leader() || message.term != raft_current_term(raft_.get())) return;
  const auto awaited = awaited_snapshots_.find(from);
  raft_index match = 0;
  if (awaited == awaited_snapshots_.end() || raft_match_index(raft_.get(), from.value, &match) != 0) return;
  const log_index index = awaited->second;
  const time_ms since = now_ - std::min<time_ms>(now_, 2ULL * options_.chunk_retry_ms);
  const bool is_fetching = offers_.is_fetching(from, message.last_index, since);
  // A new member links again after its first snapshot, which can lose the acknowledgement. The library would send
  // another snapshot, so ask for the acknowledgement again.
  const log_index last = message.last_index;
  const bool seems_installed = last > match && (last == index || last == offers_.pinned()) && term_at(last) != 0;
  if (seems_installed) send(from, append_entries{message.term, last, term_at(last), last, {}});
  const bool must_wait = is_fetching || seems_installed;
  if (!must_wait) awaited_snapshots_.erase(awaited);
  if (match >= index) return;
  message.rejected_index = must_wait ? index + 1 : index;
  message.last_index = std::clamp<log_index>(message.last_index, match, index - 1);
}

result<void> driver::on(node_id from, snapshot_pull& message) {
  const auto* offer = offers_.touch(message.snapshot, from, now_);
  if (offer == nullptr) {
    send(from, snapshot_chunk{message.snapshot, message.offset, {}, false, true});
  } else {
    effects_.snapshot_reads.push_back({message.snapshot, offer->index, message.offset, snapshot_chunk_bytes_max, from});
  }
  return {};
}

void driver::snapshot_bytes(snapshot_id id, std::uint64_t offset, std::string data, bool is_last) {
  const auto* offer = offers_.find(id);
  if (offer == nullptr) return;
  if (is_last) offers_.note_sent(id);
  send(offer->peer, snapshot_chunk{id, offset, std::move(data), is_last, false});
}

void driver::snapshot_failed(snapshot_id id) {
  const auto* offer = offers_.find(id);
  if (offer == nullptr) return;
  send(offer->peer, snapshot_chunk{id, 0, {}, false, true});
  offers_.close(id);
}

// ---- receiver

void driver::begin_install(raft_snapshot_metadata& metadata) {
  install_operation begun;
  begun.from = install_from_;
  begun.snapshot = install_id_;
  begun.point = {metadata.index, metadata.term, metadata.configuration_index, from_raft(metadata.configuration)};
  begun.metadata = std::make_unique<raft_snapshot_metadata>(metadata);
  begun.progress_ms = now_;
  install_ = std::move(begun);
  ask_chunk();
}

void driver::ask_chunk() {
  install_->asked_ms = now_;
  send(install_->from, snapshot_pull{install_->snapshot, install_->offset});
}

result<void> driver::on(node_id from, snapshot_chunk& message) {
  if (!install_ || install_->from != from || install_->snapshot != message.snapshot) return {};
  if (install_->is_writing || install_->is_staged) return {};
  if (message.is_gone) {
    give_up_install();
    return {};
  }
  if (message.offset != install_->offset) return {};  // asked for twice
  if (message.data.empty() && !message.is_last) return {};
  install_->is_writing = true;
  install_->is_last = message.is_last;
  install_->progress_ms = now_;
  effects_.write = snapshot_write{message.offset, std::move(message.data), message.is_last};
  return {};
}

void driver::snapshot_written(std::uint64_t staged_bytes) {
  if (!install_ || !install_->is_writing) return;
  install_->is_writing = false;
  install_->offset = staged_bytes;
  install_->progress_ms = now_;
  if (!install_->is_last) return ask_chunk();
  install_->is_staged = true;
  effects_.swap = snapshot_swap{install_->point, 0, {}, {}, install_->log_of_term};
}

result<void> driver::snapshot_installed() {
  if (!install_ || !install_->is_staged) return error{errc::failed_precondition, "no snapshot is being installed", {}};
  if (is_fetching()) return finish_fetch();
  const stored_state found = log_->load();
  if (found.snapshot.index != install_->point.index || found.applied.index < found.snapshot.index ||
      found.last + 1 != found.first) {
    failure_ = error{errc::data_loss, "the installed state does not match the snapshot", {}};
    return *failure_;
  }
  first_ = found.first;
  last_ = found.last;
  snapshot_ = found.snapshot;
  applied_ = found.applied;
  origin_ = found.origin;
  is_applied_dirty_ = false;
  cursor_ = snapshot_.index;
  cache_.clear();
  sizes_.reset(first_);
  are_memories_dirty_ = true;
  reconsider_members();
  // Nothing may have changed them between the swap and now; if it did, this is what holds.
  log_->save_vote(raft_current_term(raft_.get()), node_id{raft_voted_for(raft_.get())});
  has_changes_ = true;
  raft_event event{};
  event.type = RAFT_PERSISTED_SNAPSHOT;
  event.persisted_snapshot.metadata = *install_->metadata;
  event.persisted_snapshot.last = true;
  install_.reset();
  step(event);
  apply_if_leader();
  if (failure_) return *failure_;
  return {};
}

void driver::snapshot_refused() {
  if (install_) give_up_install();
}

void driver::watch_install() {
  if (!install_ || install_->is_staged) return;
  if (install_->is_writing) {
    // The owner verifies the copy before it confirms the last chunk. A repeated pull tells the sender to wait.
    if (install_->is_last && now_ - install_->asked_ms >= options_.chunk_retry_ms) ask_chunk();
    return;
  }
  // While the sender leads, giving up would only start another copy. A leader that cannot serve the copy says so.
  const bool is_sender_leading = current_role().leader == install_->from;
  const time_ms heard_ms = std::max(install_->progress_ms, is_sender_leading ? leader_heard_ms_ : 0);
  if (now_ - heard_ms >= static_cast<time_ms>(options_.chunk_retry_ms) * stalled_retries) {
    give_up_install();
  } else if (now_ - install_->asked_ms >= options_.chunk_retry_ms) {
    ask_chunk();
  }
}

/// The library cannot give an installation up: it starts anew from what is stored, which an installation does not
/// touch.
void driver::give_up_install() {
  effects_.discards_staged = true;
  effects_.write.reset();
  restart_library();
}

result<void> prepare_installed(log_store& copy, const snapshot_swap& swap) {
  const stored_state found = copy.load();
  if (found.applied.index < swap.point.index) {
    return error{errc::data_loss,
                 "the copied state has reached " + std::to_string(found.applied.index) + ", but the snapshot is at " +
                     std::to_string(swap.point.index),
                 {}};
  }
  if (swap.log_of_term == 0) {
    copy.reset(swap.point.index + 1);
    copy.save_snapshot(swap.point);
    copy.save_vote(swap.term, swap.voted_for);
  } else {
    const entry_ptr last = copy.read(found.last);
    const term_number last_term = last == nullptr ? found.snapshot.term : last->term;
    if (last_term < swap.log_of_term)
      return error{errc::data_loss, "the copied log is older than its leader's term", {}};
    // The sender may have moved on to a later term, in which this member has not voted.
    copy.save_vote(std::max(swap.term, found.term), found.term > swap.term ? node_id{} : swap.voted_for);
  }
  copy.save_memories(swap.memories);
  return {};
}

}  // namespace hive::replication
