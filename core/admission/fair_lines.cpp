#include "core/admission/fair_lines.hpp"

#include "core/admission/lines.hpp"

namespace hive::core {
namespace {

using entry = signature_table::entry;

/// A fairness key with at most so many groups shelves none.
constexpr std::size_t visited_groups_max = 4;

void show_turn(machine_state& state, std::uint32_t worker_signature, std::optional<turn>& shown,
               const std::optional<turn>& wanted) {
  if (shown == wanted) return;
  entry& beside = state.signatures.change(worker_signature);
  relist(beside.turns, shown, wanted);
  if (beside.unkeyed->rivals->turns) state.signatures.note_change(beside);
}

std::optional<turn> first_with_use(const std::set<turn>& bundles, const limited_key& key) {
  auto first = first_of(bundles);
  if (first) first->use = key.next_turn();
  return first;
}

void show_group(machine_state& state, limited_key& key, std::uint32_t worker_signature, fair_group& group) {
  show_turn(state, worker_signature, group.shown, first_with_use(group.bundles, key));
}

void show_shelf(turn_index& index, const limited_key& key) {
  const auto shelf = index.shelves.find(&key);
  if (shelf == index.shelves.end()) return;
  relist(index.shelved, shelf->second.shown, first_with_use(shelf->second.firsts, key));
  if (shelf->second.groups.empty()) index.shelves.erase(shelf);
}

void shelve_groups(machine_state& state, turn_index& index, limited_key& key) {
  turn_index::group_shelf& shelf = index.shelves[&key];
  for (auto& [worker_signature, group] : key.groups) {
    show_turn(state, worker_signature, group.shown, std::nullopt);
    shelf.firsts.insert(*group.bundles.begin());
    index.shelved_groups.emplace(worker_signature, &key);
  }
  shelf.groups.merge(key.groups);
}

/// `one`: any signature of the bundle.
void unlist_bundle(machine_state& state, const entry& one, const fair_bundle& bundle) {
  signature_line& line = *one.line;
  if (bundle.is_parked) {
    line.parked.erase(bundle.listed);
    one.fair->parked.erase({bundle.listed.use, bundle.listed.signature});
    return show_parked(state, line);
  }
  unshelve_group(state, *one.fair, line.id.worker_signature);
  const auto group = one.fair->groups.find(line.id.worker_signature);
  group->second.bundles.erase(bundle.listed);
  show_group(state, *one.fair, group->first, group->second);
  if (group->second.bundles.empty()) one.fair->groups.erase(group);
}

/// Parks the bundle under `use` if that is set, and lists it in its group otherwise.
void list_bundle(machine_state& state, const entry& one, fair_bundle& bundle, std::optional<std::uint64_t> use) {
  signature_line& line = *one.line;
  bundle.is_parked = use.has_value();
  bundle.listed = make_turn(state.signatures.at(bundle.heads.begin()->signature), use.value_or(0));
  if (bundle.is_parked) {
    line.parked.insert(bundle.listed);
    one.fair->parked.emplace(bundle.listed.use, bundle.listed.signature);
    return show_parked(state, line);
  }
  unshelve_group(state, *one.fair, line.id.worker_signature);
  fair_group& group = one.fair->groups[line.id.worker_signature];
  group.bundles.insert(bundle.listed);
  show_group(state, *one.fair, line.id.worker_signature, group);
}

/// Parks the bundle while its line is closed.
void place_bundle(machine_state& state, const entry& one, fair_bundle& bundle) {
  list_bundle(state, one, bundle, one.line->is_open ? std::nullopt : std::optional{one.fair->next_turn()});
}

}  // namespace

turn make_turn(const entry& one, std::uint64_t use) {
  const std::uint32_t priority = one.first->inverted_priority;
  return {one.queue().bounds.aging_ms != 0 ? 0 : priority, use, priority, one.first->task, one.record.id()};
}

void join_bundle(machine_state& state, const entry& one) {
  fair_bundle& bundle = one.line->bundles[one.fair];
  if (!bundle.heads.empty()) unlist_bundle(state, one, bundle);
  bundle.heads.insert({*one.first, one.record.id()});
  place_bundle(state, one, bundle);
}

void leave_bundle(machine_state& state, const entry& one) {
  fair_bundle& bundle = one.line->bundles.at(one.fair);
  unlist_bundle(state, one, bundle);
  bundle.heads.erase({*one.first, one.record.id()});
  if (!bundle.heads.empty()) return place_bundle(state, one, bundle);
  one.line->bundles.erase(one.fair);
}

void show_parked(machine_state& state, signature_line& line) {
  show_turn(state, line.id.worker_signature, line.shown_parked, line.is_open ? first_of(line.parked) : std::nullopt);
}

void unshelve_group(machine_state& state, limited_key& key, std::uint32_t worker_signature) {
  std::optional<turn_index>& index = key.rivals->turns;
  if (!index || index->shelved_groups.erase({worker_signature, &key}) == 0) return;
  turn_index::group_shelf& shelf = index->shelves.at(&key);
  fair_group& group = key.groups.insert(shelf.groups.extract(worker_signature)).position->second;
  shelf.firsts.erase(*group.bundles.begin());
  show_shelf(*index, key);
  show_group(state, key, worker_signature, group);
}

void unshelve_groups(machine_state& state, const entry& beside) {
  const std::optional<turn_index>& index = beside.unkeyed->rivals->turns;
  const std::uint32_t id = beside.record.id();
  while (index) {
    const auto next = index->shelved_groups.lower_bound({id, nullptr});
    if (next == index->shelved_groups.end() || next->first != id) return;
    unshelve_group(state, *next->second, id);
  }
}

void give_new_turns(machine_state& state, limited_key& key) {
  if (std::optional<turn_index>& index = key.rivals->turns) {
    if (key.groups.size() > visited_groups_max && index->requests.empty()) shelve_groups(state, *index, key);
    show_shelf(*index, key);
  }
  for (auto& [worker_signature, group] : key.groups) show_group(state, key, worker_signature, group);
  // An advance was taken back. The settled use only grows, so a bundle that is parked under it need not move again.
  while (!key.parked.empty() && key.parked.rbegin()->first > key.next_turn()) {
    const entry& one = state.signatures.at(key.parked.rbegin()->second);
    fair_bundle& bundle = one.line->bundles.at(&key);
    unlist_bundle(state, one, bundle);
    list_bundle(state, one, bundle, key.use);
  }
}

std::optional<turn> find_first_turn(machine_state& state, const entry& beside) {
  while (const auto first = first_of(beside.turns)) {
    entry& one = state.signatures.change(first->signature);
    if (!one.line->is_open || first->use != one.fair->next_turn()) {
      fair_bundle& bundle = one.line->bundles.at(one.fair);
      unlist_bundle(state, one, bundle);
      place_bundle(state, one, bundle);
    } else if (!one.find_room()) {
      stand_anew(state, one);
    } else {
      return first;
    }
  }
  return std::nullopt;
}

}  // namespace hive::core
