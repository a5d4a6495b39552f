// What is done to the nodes of a simulated_cluster.
#include <algorithm>

#include "tests/replication/simulated_cluster.hpp"

namespace hive::replication::testing {

void simulated_cluster::crash(std::uint32_t number) {
  simulated_node& one = nodes_[number];
  if (one.engine == nullptr) return;
  // A commit that is under way may have reached the disk or not.
  if (one.is_busy && one.has_pending_changes && random_.one_in(2)) commit(number);
  one.disk.abort();
  one.engine.reset();
  one.inbox.clear();
  one.copies.clear();
  one.disk.staged.clear();
  one.pending = {};
  one.is_started = false;
  one.is_busy = false;
  one.has_pending_changes = false;
  one.waits_since_ms = 0;
  one.wake_ms = 0;
  one.stalled_until_ms = 0;
  for (auto request = requests_.begin(); request != requests_.end();) {
    request = request->second.node == number ? requests_.erase(request) : std::next(request);
  }
  for (std::uint32_t i = 1; i <= knobs_.nodes; ++i) {
    if (i != number) act(i, [number](driver& engine) { engine.close_link(node_id{number}); });
  }
}

void simulated_cluster::restart(std::uint32_t number) {
  simulated_node& one = nodes_[number];
  if (one.engine != nullptr || gone_.contains(number)) return;
  std::erase_if(restarts_, [number](const auto& planned) { return planned.second == number; });
  one.options.random_seed = seed_ * 1000003 + ++one.starts;
  one.options.standing = standing_of(*one.disk.log, one.disk.folder, ++one.disk.starts, one.options.random_seed);
  one.engine = std::make_unique<driver>(one.options);
  wake(number, now_);
  for (std::uint32_t i = 1; i <= knobs_.nodes; ++i) {
    if (i != number) connect(number, i);
  }
}

void simulated_cluster::crash_for_good(std::uint32_t number) {
  crash(number);
  gone_.insert(number);
}

void simulated_cluster::stall(std::uint32_t number, time_ms span_ms) {
  simulated_node& one = nodes_[number];
  if (one.engine != nullptr) one.stalled_until_ms = std::max(one.stalled_until_ms, now_ + span_ms);
}

void simulated_cluster::convert(std::uint32_t number) {
  crash(number);
  simulated_disk& disk = nodes_[number].disk;
  const stored_state found = disk.log->load();
  if (found.last == 0 || disk.state.origin != 0) return;
  disk.state.origin = tails_.size() + 1;
  disk.log->scan(found.applied.index + 1, found.last, [&disk](log_index index, const entry_ptr& entry) {
    if (entry->type == entry_type::command) disk.apply(index, *entry);
  });
  tails_[disk.state.origin] = std::exchange(disk.applied, {});
  mark_converted(*disk.log, {disk.state.origin, found.last});
  disk.commit();
}

void simulated_cluster::wipe(std::uint32_t number) {
  crash(number);
  simulated_disk& disk = nodes_[number].disk;
  disk = {};
  disk.folder = ++last_folder_;
  images_.erase(number);
  lost_ = number;
}

void simulated_cluster::take_image(std::uint32_t number) {
  const simulated_node& one = nodes_[number];
  if (one.waits_since_ms != 0 && !one.is_busy) commit(number);  // a cycle under way has its own, and its effects
  if (!one.is_busy && !one.has_pending_changes) images_.insert_or_assign(number, one.disk.image());
}

bool simulated_cluster::roll_back(std::uint32_t number) {
  const auto image = images_.find(number);
  if (image == images_.end() || nodes_[number].engine != nullptr) return false;
  simulated_disk& disk = nodes_[number].disk;
  const stored_state before = disk.log->load();
  if (image->second.folder != disk.folder) return false;
  // What some node knows to be committed.
  std::pair<log_index, term_number> newest = last_applied_;
  for (const simulated_node& one : nodes_) {
    if (one.engine == nullptr) continue;
    const driver_status known = one.engine->status();
    const log_index commit = std::min(known.commit, known.last);
    if (const entry_ptr entry = one.disk.log->read(commit)) newest = std::max(newest, {commit, entry->term});
  }
  const peer_standing told = standing_of(*image->second.log, disk.folder, image->second.starts + 1, last_session_ + 1);
  const stored_state after = image->second.log->load();
  const bool has_vote = after.term == before.term && after.voted_for == before.voted_for;
  for (const member& one : before.applied.members.members) {
    if (one.id == node_id{number} || one.role != member_role::voter) continue;
    if (nodes_[one.id.value].has_pending_changes) return false;
    const memory_log_store& log = *nodes_[one.id.value].disk.log;
    const stored_state other = log.load();
    const auto memory = other.memories.find(node_id{number});
    // Not only by the number of its starts, which may have caught up before the two meet.
    member_memory restarted = memory_of(told);
    if (memory != other.memories.end()) restarted.starts = std::max(restarted.starts, memory->second.starts + 1);
    const bool remembers = memory != other.memories.end() && memory->second.folder == told.folder &&
                           unite(memory->second, restarted).is_lost;
    // Nor will it elect a second leader of the term in which the other one has forgotten its vote.
    const bool has_voted =
        has_vote || other.term > before.term || (other.term == before.term && other.voted_for.is_set());
    const entry_ptr last = log.read(newest.first);
    const bool has_last = other.applied.index >= newest.first || (last != nullptr && last->term == newest.second);
    if (!remembers && !(has_voted && has_last)) return false;
  }
  disk = std::move(image->second);
  images_.erase(image);
  lost_ = number;
  return true;
}

void simulated_cluster::heal() {
  knobs_.drop = 0;
  knobs_.duplicate = 0;
  knobs_.crash = 0;
  knobs_.faults.speaks_before_commit = false;
  knobs_.delay_ms_max = 5;
  knobs_.disk_ms_max = std::min<std::uint32_t>(knobs_.disk_ms_max, 3);
  for (auto& row : blocked_) std::fill(row.begin(), row.end(), false);
  for (std::uint32_t a = 1; a <= knobs_.nodes; ++a) {
    restart(a);
    for (std::uint32_t b = 1; b < a; ++b) reconnect(a, b);
  }
}

}  // namespace hive::replication::testing
