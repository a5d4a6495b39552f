#include "replication/driver/snapshot_offers.hpp"

#include <algorithm>

namespace hive::replication {

snapshot_id snapshot_offers::add(node_id peer, log_index index, time_ms now) {
  for (auto one = offers_.begin(); one != offers_.end();) {
    const auto next = std::next(one);
    if (one->second.peer == peer && one->second.at == phase::offered) erase(one);
    one = next;
  }
  while (offers_.size() >= offers_max_) {
    erase(std::min_element(offers_.begin(), offers_.end(),
                           [](const auto& a, const auto& b) { return a.second.active_ms < b.second.active_ms; }));
  }
  const snapshot_id id{next_number(state_) | 1U};
  offers_[id] = {peer, index, now};
  return id;
}

const snapshot_offers::offer* snapshot_offers::touch(snapshot_id id, node_id peer, time_ms now) {
  const auto found = offers_.find(id);
  if (found == offers_.end() || found->second.peer != peer || found->second.at == phase::installed) return nullptr;
  // A peer fetches one copy at a time, so it has given up any earlier one.
  for (auto one = offers_.begin(); found->second.at == phase::offered && one != offers_.end();) {
    const auto next = std::next(one);
    if (one->second.peer == peer && one->second.at != phase::offered) erase(one);
    one = next;
  }
  found->second.active_ms = now;
  found->second.at = std::max(found->second.at, phase::pulled);
  return &found->second;
}

const snapshot_offers::offer* snapshot_offers::find(snapshot_id id) const {
  const auto found = offers_.find(id);
  return found == offers_.end() ? nullptr : &found->second;
}

void snapshot_offers::close(snapshot_id id) {
  if (const auto found = offers_.find(id); found != offers_.end()) erase(found);
}

void snapshot_offers::close_all() {
  while (!offers_.empty()) erase(offers_.begin());
}

void snapshot_offers::note_unlinked(node_id peer) {
  for (auto& [id, one] : offers_) {
    if (one.peer == peer && one.at == phase::sent) one.at = phase::pulled;
  }
}

void snapshot_offers::note_match(node_id peer, log_index match, bool is_near, time_ms now) {
  for (auto one = offers_.begin(); one != offers_.end();) {
    const auto next = std::next(one);
    offer& open = one->second;
    const bool is_reached = open.peer == peer && open.index <= match;
    if (is_reached && (is_near || open.at == phase::offered)) {
      erase(one);
    } else if (is_reached && (open.at != phase::installed || open.index < match)) {
      if (std::exchange(open.at, phase::installed) != phase::installed) closed_.push_back(one->first);
      open.index = match;
      open.active_ms = now;
    }
    one = next;
  }
}

bool snapshot_offers::is_fetching(node_id peer, log_index last, time_ms since) const {
  return std::any_of(offers_.begin(), offers_.end(), [&](const auto& entry) {
    const offer& one = entry.second;
    return one.peer == peer && one.at != phase::installed && last < one.index && one.active_ms >= since;
  });
}

void snapshot_offers::expire(time_ms now) {
  for (auto one = offers_.begin(); one != offers_.end();) {
    const auto next = std::next(one);
    const bool is_installing = one->second.at == phase::sent;
    if (now - one->second.active_ms >= (is_installing ? std::max(install_ms_max_, idle_ms_max_) : idle_ms_max_))
      erase(one);
    one = next;
  }
}

std::optional<log_index> snapshot_offers::pinned(bool only_pulled) const {
  std::optional<log_index> smallest;
  for (const auto& [id, one] : offers_) {
    if (one.at != phase::offered || !only_pulled) smallest = std::min(smallest.value_or(one.index), one.index);
  }
  return smallest;
}

void snapshot_offers::erase(std::map<snapshot_id, offer>::iterator where) {
  if (where->second.at != phase::offered && where->second.at != phase::installed) closed_.push_back(where->first);
  offers_.erase(where);
}

}  // namespace hive::replication
