#include "replication/driver/snapshot_offers.hpp"

#include <algorithm>

namespace hive::replication {

snapshot_id snapshot_offers::add(node_id peer, log_index index, time_ms now) {
  for (auto one = offers_.begin(); one != offers_.end();) {
    const auto next = std::next(one);
    if (one->second.peer == peer && !one->second.is_pulled) erase(one);
    one = next;
  }
  while (offers_.size() >= offers_max_) {
    erase(std::min_element(offers_.begin(), offers_.end(),
                           [](const auto& a, const auto& b) { return a.second.active_ms < b.second.active_ms; }));
  }
  const snapshot_id id{next_number(state_) | 1U};
  offers_[id] = {peer, index, now, false};
  return id;
}

const snapshot_offers::offer* snapshot_offers::touch(snapshot_id id, node_id peer, time_ms now) {
  const auto found = offers_.find(id);
  if (found == offers_.end() || found->second.peer != peer || found->second.is_installed) return nullptr;
  // A peer fetches one copy at a time, so it has given up any earlier one.
  for (auto one = offers_.begin(); !found->second.is_pulled && one != offers_.end();) {
    const auto next = std::next(one);
    if (one->second.peer == peer && one->second.is_pulled) erase(one);
    one = next;
  }
  found->second.active_ms = now;
  found->second.is_pulled = true;
  return &found->second;
}

const snapshot_offers::offer* snapshot_offers::find(snapshot_id id) const {
  const auto found = offers_.find(id);
  return found == offers_.end() ? nullptr : &found->second;
}

void snapshot_offers::close(snapshot_id id) {
  if (const auto found = offers_.find(id); found != offers_.end()) erase(found);
}

void snapshot_offers::note_unlinked(node_id peer) {
  for (auto& [id, one] : offers_) one.is_sent = one.is_sent && one.peer != peer;
}

void snapshot_offers::note_match(node_id peer, log_index match, bool is_near, time_ms now) {
  for (auto one = offers_.begin(); one != offers_.end();) {
    const auto next = std::next(one);
    offer& open = one->second;
    const bool is_reached = open.peer == peer && open.index <= match;
    if (is_reached && (is_near || !open.is_pulled)) {
      erase(one);
    } else if (is_reached && (!open.is_installed || open.index < match)) {
      if (!std::exchange(open.is_installed, true)) closed_.push_back(one->first);
      open.index = match;
      open.active_ms = now;
    }
    one = next;
  }
}

bool snapshot_offers::is_fetching(node_id peer, log_index last, time_ms since) const {
  return std::any_of(offers_.begin(), offers_.end(), [&](const auto& entry) {
    const offer& one = entry.second;
    return one.peer == peer && !one.is_installed && last < one.index && (one.is_sent || one.active_ms >= since);
  });
}

void snapshot_offers::expire(time_ms now) {
  for (auto one = offers_.begin(); one != offers_.end();) {
    const auto next = std::next(one);
    const bool is_installing = one->second.is_sent && !one->second.is_installed;
    if (now - one->second.active_ms >= (is_installing ? std::max(install_ms_max_, idle_ms_max_) : idle_ms_max_))
      erase(one);
    one = next;
  }
}

std::optional<log_index> snapshot_offers::pinned(bool only_pulled) const {
  std::optional<log_index> smallest;
  for (const auto& [id, one] : offers_) {
    if (one.is_pulled || !only_pulled) smallest = std::min(smallest.value_or(one.index), one.index);
  }
  return smallest;
}

void snapshot_offers::erase(std::map<snapshot_id, offer>::iterator where) {
  if (where->second.is_pulled && !where->second.is_installed) closed_.push_back(where->first);
  offers_.erase(where);
}

}  // namespace hive::replication
