#include "core/records/line_shelves.hpp"

#include <utility>

#include "core/records/limit_table.hpp"

namespace hive::core {

void line_shelves::add(signature_line& line, const limited_key& queue, const std::string* type) {
  shelved_line& added = lines_[{&queue, line.id.worker_signature, &line}];
  if (type == nullptr) return;
  const line_id& id = line.id;
  const auto [place, is_new] =
      shelves_.try_emplace({line.key, id.units, id.is_exempt, id.is_waking, is_by_turn_ ? 0 : queue.bounds.aging_ms});
  shelf& on = place->second;
  if (is_new) on.is_open = on.is_counted_open = line.key->has_room(id.units, id.is_exempt, id.is_waking);
  const ready_head head = *line.heads.begin();
  added = {type, place, is_by_turn_ ? line_rank{queue.next_turn(), queue.row, head} : line_rank{0, {}, head}};
  on.ranks.insert(added.rank);
  count_ready(on, *type, line.ready);
  show(*place);
}

void line_shelves::remove(signature_line& line, const limited_key& queue) {
  const shelved_line removed = lines_.extract({&queue, line.id.worker_signature, &line}).mapped();
  if (removed.type == nullptr) return;
  shelf& on = removed.place->second;
  on.ranks.erase(removed.rank);
  count_ready(on, *removed.type, 0 - line.ready);
  show(*removed.place);
  if (!on.ranks.empty()) return;
  toggled_.erase(&on);
  shelves_.erase(removed.place);
}

void line_shelves::open_or_close(const limited_key& key) {
  for (auto at = shelves_.lower_bound({&key, 0, false, false, 0}); at != shelves_.end(); ++at) {
    const auto& [owner, units, is_exempt, is_waking, aging_ms] = at->first;
    if (owner != &key) return;
    shelf& one = at->second;
    if (one.is_open == key.has_room(units, is_exempt, is_waking)) continue;
    one.is_open = !one.is_open;
    startable_ += one.is_open ? one.ready : 0 - one.ready;
    toggled_.insert(&one);
    show(*at);
  }
}

std::vector<signature_line*> line_shelves::lines_of(const limited_key& queue, std::uint32_t worker_signature) const {
  std::vector<signature_line*> found;
  for (auto at = lines_.lower_bound({&queue, worker_signature, nullptr}); at != lines_.end(); ++at) {
    const auto& [owner, signature, line] = at->first;
    if (owner != &queue || (worker_signature != 0 && signature != worker_signature)) break;
    found.push_back(line);
  }
  return found;
}

std::vector<signature_line*> line_shelves::all_lines() const {
  std::vector<signature_line*> found;
  found.reserve(lines_.size());
  for (const auto& [id, shelved] : lines_) found.push_back(std::get<signature_line*>(id));
  return found;
}

std::vector<std::int64_t> line_shelves::open_agings() const {
  std::vector<std::int64_t> found;
  found.reserve(open_.size());
  for (const auto& [aging_ms, ranks] : open_) found.push_back(aging_ms);
  return found;
}

std::optional<line_rank> line_shelves::first_open(std::int64_t aging_ms) const {
  const auto found = open_.find(aging_ms);
  return found == open_.end() ? std::nullopt : first_of(found->second);
}

std::map<std::string, std::uint64_t> line_shelves::take_startable_changes() {
  // Counting types only here makes a key that opens and closes within one entry cost nothing.
  for (shelf* const one : std::exchange(toggled_, {})) {
    if (std::exchange(one->is_counted_open, one->is_open) == one->is_open) continue;
    for (const auto& [type, ready] : one->ready_by_type) startable_changes_[type] += one->is_open ? ready : 0 - ready;
  }
  return std::exchange(startable_changes_, {});
}

void line_shelves::count_ready(shelf& on, const std::string& type, std::uint64_t delta) {
  on.ready += delta;
  if ((on.ready_by_type[type] += delta) == 0) on.ready_by_type.erase(type);
  if (on.is_open) startable_ += delta;
  if (on.is_counted_open) startable_changes_[type] += delta;
}

void line_shelves::show(shelf_map::value_type& one) {
  shelf& on = one.second;
  const auto first = on.is_open ? first_of(on.ranks) : std::nullopt;
  if (first == on.shown) return;
  const auto ranks = open_.try_emplace(std::get<std::int64_t>(one.first)).first;
  relist(ranks->second, on.shown, first);
  if (ranks->second.empty()) open_.erase(ranks);
}

}  // namespace hive::core
