#include "core/admission/fair_lines.hpp"

#include "core/admission/lines.hpp"

namespace hive::core {
namespace {

using entry = signature_table::entry;

void show_group(machine_state& state, limited_key& key, std::uint32_t worker_signature, fair_group& group) {
  auto first = first_of(group.bundles);
  if (first) first->use = key.next_turn();
  relist(state.signatures.change(worker_signature).turns, group.shown, first);
}

/// `one`: any signature of the bundle.
void unlist_bundle(machine_state& state, const entry& one, const fair_bundle& bundle) {
  signature_line& line = *one.line;
  if (bundle.is_parked) {
    line.parked.erase(bundle.listed);
    one.fair->parked.erase({bundle.listed.use, bundle.listed.signature});
    return show_parked(state, line);
  }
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
  relist(state.signatures.change(line.id.worker_signature).turns, line.shown_parked,
         line.is_open ? first_of(line.parked) : std::nullopt);
}

void give_new_turns(machine_state& state, limited_key& key) {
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
