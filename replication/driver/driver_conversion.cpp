// Members that were converted from storage format 1 agree on one state.
//
// Each of them has applied the log up to its own point under the old rules, and would apply the rest under the new
// ones, with different results. So a converted state is provisional: it belongs to the leader of one term (origin_term)
// or to no leader yet. Invariant: a member with a provisional state accepts entries only from the leader of its origin
// term. For any other leader it acts as an empty member, and fetches that leader's store. Once an entry of the origin
// term is committed, a majority has the same state, and so has every later leader.
//
// The fetch replaces the log together with the state. The leader's log has every committed entry, so the member's
// votes still protect the entries that it acknowledged before the conversion.
#include "replication/driver/driver.hpp"
#include "replication/raft/raft_library.hpp"

namespace hive::replication {

bool driver::is_state_provisional() const { return applied_.term < origin_term_; }

bool driver::needs_state_of(term_number leader_term) const {
  const bool is_current = leader_term >= raft_current_term(raft_.get());
  const bool is_fetching = install_ && install_->log_of_term != 0;
  return is_current && is_state_provisional() && (leader_term != origin_term_ || is_fetching);
}

void driver::claim_state() {
  if (!is_state_provisional()) return;
  if (install_) {
    install_.reset();
    effects_.write.reset();
    effects_.swap.reset();
    effects_.discards_staged = true;
  }
  origin_term_ = raft_current_term(raft_.get());
  log_->save_origin_term(origin_term_);
  has_changes_ = true;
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
