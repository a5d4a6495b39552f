// Members whose state was converted from older rules agree on one state.
//
// Each member converts at its own point of the log, so the converted states can differ. A conversion therefore draws an
// origin, which travels with every copy of the state. Invariant: a member accepts entries only from a leader with its
// own origin. For any other leader it acts as an empty member, and fetches that leader's store, including the log.
//
// No committed entry is lost: a conversion keeps the log, and a leader's log has every committed entry. A majority that
// commits an entry has that leader's origin. So every later leader has it too, unless it has converted that state.
//
// A conversion may apply the log's tail, which can be uncommitted. Every log with that origin has the same tail, so the
// driver skips those entries when they commit. Until then, the state answers no read.
#include "replication/driver/driver.hpp"
#include "replication/raft/raft_library.hpp"

namespace hive::replication {

bool driver::has_unconfirmed_tail() const { return applied_.index < origin_.converted_through; }

/// A member without a tail should win the election, because its state is exactly what the clients were told.
void driver::stand_last_with_tail() {
  if (!has_unconfirmed_tail() || raft_->state != RAFT_FOLLOWER) return;
  end_election_timer(raft_timeout(raft_.get()) - now_ + 2ULL * options_.election_ms);
}

bool driver::is_fetching() const { return install_ && install_->log_of_term != 0; }

/// A member without a log takes an ordinary snapshot, which brings the origin.
bool driver::needs_state_of(term_number leader_term) const {
  if (leader_term < raft_current_term(raft_.get()) || last_ == 0) return false;
  return sender_origin_ != origin_.id || is_fetching();
}

void driver::drop_fetch() {
  if (!is_fetching()) return;
  install_.reset();
  effects_.write.reset();
  effects_.swap.reset();
  effects_.discards_staged = true;
}

/// The library learns of the leader and its term from a heartbeat that it must reject. Its answer is dropped.
void driver::follow_without_log(node_id leader, term_number term) {
  const std::size_t sent = effects_.messages.size();
  receive_part(leader, append_entries{term, last_ + 1, term, 0, {}}, 0, 0);
  effects_.messages.erase(effects_.messages.begin() + static_cast<std::ptrdiff_t>(sent), effects_.messages.end());
}

void driver::reject_as_empty(node_id leader, const append_entries& message) {
  follow_without_log(leader, message.term);
  send(leader, append_result{message.term, message.previous_index, 0});
}

/// The library is not involved: it ignores a snapshot whose entries it has.
void driver::begin_fetch(node_id leader, const install_snapshot& message) {
  follow_without_log(leader, message.term);
  if (install_ || failure_) return;
  offers_.close_all();  // or a copy of the fetched state would pass for one of this state
  install_operation fetch;
  fetch.from = leader;
  fetch.snapshot = message.snapshot;
  fetch.point = message.point;
  fetch.progress_ms = now_;
  fetch.log_of_term = message.term;
  install_ = std::move(fetch);
  ask_chunk();
}

result<void> driver::finish_fetch() {
  const node_id leader = install_->from;
  const append_result acknowledgement{install_->log_of_term, 0, install_->point.index};
  are_memories_dirty_ = true;
  restart_library();
  if (failure_) return *failure_;
  send(leader, acknowledgement);
  return {};
}

}  // namespace hive::replication
