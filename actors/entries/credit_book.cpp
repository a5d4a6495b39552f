#include "actors/entries/credit_book.hpp"

#include <algorithm>
#include <queue>

namespace hive {
namespace {

constexpr std::uint64_t load_scale = 1000;
constexpr std::uint32_t listed_max = core::core_limits{}.slots_max;

std::uint32_t load_of(std::uint64_t used, std::uint64_t slots) {
  return static_cast<std::uint32_t>(slots == 0 ? load_scale : used * load_scale / slots);
}

}  // namespace

credit_book::credit credit_book::credit_of(worker_id worker, const entry& value) const {
  const core::worker_capacity capacity = capacity_of_(worker);
  const auto is_slotless = [&](const lease& one) { return value.health->slotless.contains(one); };
  const auto slotless =
      static_cast<std::uint32_t>(value.health ? std::ranges::count_if(value.stopping, is_slotless) : 0);
  const std::uint32_t used = capacity.held + static_cast<std::uint32_t>(value.stopping.size()) - slotless;
  std::uint32_t most = capacity.is_accepting && value.takes_tasks() ? capacity.slots + value.prefetch : 0;
  // The worker goes on listing those attempts in `running`, and a longer list would be refused.
  if (slotless != 0) most = std::min(most, listed_max - std::min(listed_max, slotless));
  return {capacity.slots, used, most - std::min(most, used), {load_of(used, capacity.slots), value.served_at, worker}};
}

void credit_book::list(worker_id worker, entry& value) {
  const credit has = credit_of(worker, value);
  available_.erase(value.listed);
  value.listed = has.place;
  if (has.free > 0) available_.insert(has.place);
}

template <class Change>
void credit_book::change(worker_id worker, const Change& apply) {
  const auto found = entries_.find(worker);
  if (found == entries_.end()) return;
  undo_.try_emplace(worker, found->second);
  apply(found->second);
  list(worker, found->second);
}

void credit_book::rollback() {
  for (const auto& [worker, before] : undo_) {
    entries_.erase(worker);
    if (before) entries_.emplace(worker, *before);
  }
  undo_.clear();
}

std::vector<worker_id> credit_book::touched() const {
  std::vector<worker_id> workers;
  workers.reserve(undo_.size());
  for (const auto& [worker, before] : undo_) workers.push_back(worker);
  return workers;
}

void credit_book::update(worker_id worker) {
  change(worker, [](const entry&) {});
}

void credit_book::update_all() {
  available_.clear();
  for (auto& [worker, value] : entries_) list(worker, value);
}

void credit_book::open(worker_id worker, session_number session, std::set<lease> stopping) {
  close(worker);
  undo_.try_emplace(worker);
  entries_[worker] = {.session = session, .stopping = std::move(stopping)};
  note_served(worker);
}

void credit_book::close(worker_id worker) {
  const auto found = entries_.find(worker);
  if (found == entries_.end()) return;
  undo_.try_emplace(worker, found->second);
  available_.erase(found->second.listed);
  entries_.erase(found);
}

void credit_book::set_prefetch(worker_id worker, session_number session, std::uint32_t tasks) {
  const auto found = entries_.find(worker);
  if (found == entries_.end() || found->second.session != session || found->second.prefetch == tasks) return;
  change(worker, [tasks](entry& value) { value.prefetch = tasks; });
}

void credit_book::set_health(worker_id worker, session_number session, worker_health_ptr health) {
  if (is_current(worker, session)) change(worker, [&health](entry& value) { value.health = std::move(health); });
}

void credit_book::note_served(worker_id worker) {
  change(worker, [this](entry& value) { value.served_at = ++served_count_; });
}

void credit_book::add_unstarted(worker_id worker, lease assigned, std::uint64_t bytes) {
  if (bytes < large_bytes_min) return;
  change(worker, [&](entry& value) {
    if (value.unstarted.emplace(assigned, bytes).second) value.unstarted_bytes += bytes;
  });
}

void credit_book::free_unstarted(worker_id worker, lease assigned) {
  const auto found = entries_.find(worker);
  if (found == entries_.end() || !found->second.unstarted.contains(assigned)) return;
  change(worker, [assigned](entry& value) { value.unstarted_bytes -= value.unstarted.extract(assigned).mapped(); });
}

void credit_book::add_stopping(worker_id worker, lease ended) {
  change(worker, [ended](entry& value) { value.stopping.insert(ended); });
}

void credit_book::free_stopping(worker_id worker, lease ended) {
  const auto found = entries_.find(worker);
  if (found == entries_.end() || !found->second.stopping.contains(ended)) return;
  change(worker, [ended](entry& value) { value.stopping.erase(ended); });
}

std::vector<credit_book::offer> credit_book::plan(std::uint64_t tasks,
                                                  const std::function<bool(worker_id)>& is_wanted) const {
  std::vector<offer> offers;
  std::vector<credit> credits;
  using place = std::tuple<std::uint32_t, rank, std::size_t>;  // load if it gets no more; index
  std::priority_queue<place, std::vector<place>, std::greater<>> line;
  const auto stand_in_line = [&](std::size_t index) {
    const std::uint32_t granted = offers[index].slots;
    const credit& has = credits[index];
    if (granted >= std::min(has.free, turn_slots)) return;
    line.emplace(load_of(std::uint64_t{has.used} + granted, has.slots), has.place, index);
  };
  for (const auto& [load, served_at, worker] : available_) {
    if (offers.size() >= tasks) break;  // more are never needed: each takes at least one
    if (!is_wanted(worker)) continue;
    const entry& value = entries_.at(worker);
    offers.push_back({worker, value.session, 0});
    credits.push_back(credit_of(worker, value));
    stand_in_line(offers.size() - 1);
  }
  for (; tasks > 0 && !line.empty(); --tasks) {
    const std::size_t index = std::get<std::size_t>(line.top());
    line.pop();
    ++offers[index].slots;
    stand_in_line(index);
  }
  std::erase_if(offers, [](const offer& value) { return value.slots == 0; });
  std::sort(offers.begin(), offers.end());
  return offers;
}

std::optional<credit_book::figures> credit_book::find(worker_id worker) const {
  const auto found = entries_.find(worker);
  if (found == entries_.end()) return std::nullopt;
  const entry& value = found->second;
  const credit has = credit_of(worker, value);
  return figures{value.is_blocked() ? std::max(has.used, has.slots) : has.used, value.stopping, value.health};
}

std::optional<credit_book::spare> credit_book::find_spare(worker_id worker) const {
  const auto found = entries_.find(worker);
  if (found == entries_.end() || !found->second.takes_tasks()) return std::nullopt;
  const credit has = credit_of(worker, found->second);
  if (has.slots == 0 || !capacity_of_(worker).is_accepting) return std::nullopt;
  return spare{found->second.session, has.free, found->second.prefetch, has.used < has.slots};
}

bool credit_book::is_current(worker_id worker, session_number session) const {
  const auto found = entries_.find(worker);
  return found == entries_.end() || found->second.session == session;
}

}  // namespace hive
