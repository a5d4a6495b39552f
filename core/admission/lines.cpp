#include "core/admission/lines.hpp"

#include <utility>

#include "core/admission/fair_lines.hpp"
#include "core/admission/reservations.hpp"

namespace hive::core {
namespace {

using entry = signature_table::entry;

/// A key with at most so many lines shelves none.
constexpr std::size_t visited_lines_max = 8;

void add_startable(machine_state& state, entry& beside, std::uint64_t delta) {
  beside.limited_ready += delta;
  if (beside.has_room) count_startable(state, beside, delta);
  state.signatures.note_change(beside);
}

/// What stands beside the signature that asks for the worker follows from the line and its key.
void show_first(machine_state& state, signature_line& line) {
  entry& beside = state.signatures.change(line.id.worker_signature);
  const bool is_open = !line.is_shelved && line.key->has_room(line.id.units, line.id.is_exempt, line.id.is_waking);
  if (is_open != line.is_open) {
    line.is_open = is_open;
    add_startable(state, beside, is_open ? line.ready : 0 - line.ready);
  }
  relist(line.id.is_fair ? beside.fairs : beside.limited, line.shown, is_open ? first_of(line.heads) : std::nullopt);
  show_parked(state, line);
  state.signatures.note_change(beside);
}

void change_ready(machine_state& state, signature_line& line, std::uint64_t delta) {
  line.ready += delta;
  if (line.is_open) add_startable(state, state.signatures.change(line.id.worker_signature), delta);
}

/// False if the line has to stay: reservations and directed offers read the listings of signatures with needs.
bool shelve_line(machine_state& state, signature_line& line) {
  const entry& beside = state.signatures.at(line.id.worker_signature);
  if (beside.record.has_needs()) return false;
  line.is_shelved = true;
  show_first(state, line);
  limited_key& key = *line.key;
  key.shelved_lines.insert(key.lines.extract(line.id));
  state.signatures.shelves().add(line, beside.queue(), beside.has_room ? &beside.record.type() : nullptr);
  return true;
}

}  // namespace

void unshelve_line(machine_state& state, signature_line& line) {
  if (!line.is_shelved) return;
  state.signatures.shelves().remove(line, state.signatures.at(line.id.worker_signature).queue());
  limited_key& key = *line.key;
  key.lines.insert(key.shelved_lines.extract(line.id));
  line.is_shelved = false;
  show_first(state, line);
}

void unshelve_lines(machine_state& state, const limited_key& queue, std::uint32_t worker_signature) {
  const line_shelves& shelves = state.signatures.shelves();
  if (shelves.is_empty()) return;
  for (signature_line* const line : shelves.lines_of(queue, worker_signature)) unshelve_line(state, *line);
}

void note_turn(machine_state& state, limited_key& queue) {
  if (state.signatures.shelves().is_by_turn()) unshelve_lines(state, queue);
  state.signatures.update_turn(queue);
}

void leave_line(machine_state& state, entry& one) {
  if (one.line == nullptr) return;
  unshelve_line(state, *one.line);
  if (one.fair != nullptr) leave_bundle(state, one);
  signature_line& line = *std::exchange(one.line, nullptr);
  remove_waiter(one, *one.first);
  line.heads.erase({*one.first, one.record.id()});
  change_ready(state, line, 0 - static_cast<std::uint64_t>(one.ready->value));
  show_first(state, line);
  if (line.heads.empty()) line.key->lines.erase(line_id{line.id});
}

void stand_in_line(machine_state& state, entry& one) {
  if (!one.first || !one.has_limits()) return;
  const auto& asked = one.find_obstacle();
  const line_id id{one.record.worker_signature_id(), asked.units, one.fair != nullptr, one.is_exempt(),
                   one.record.is_waking()};
  if (const auto shelved = asked.key->shelved_lines.find(id); shelved != asked.key->shelved_lines.end())
    unshelve_line(state, shelved->second);
  signature_line& line = asked.key->lines[id];
  line.key = asked.key;
  line.id = id;
  one.line = &line;
  add_waiter(one, *one.first);
  line.heads.insert({*one.first, one.record.id()});
  change_ready(state, line, static_cast<std::uint64_t>(one.ready->value));
  show_first(state, line);
  if (one.fair != nullptr) join_bundle(state, one);
}

void update_first(machine_state& state, entry& one) {
  const auto first = one.rows.first();
  if (first == one.first) return;
  const auto as_oldest = [&one](const std::optional<ready_place>& place) {
    return place ? std::optional{std::pair{place->task, one.record.id()}} : std::nullopt;
  };
  auto listed = as_oldest(one.first);
  relist(one.queue().oldest, listed, as_oldest(first));
  leave_line(state, one);
  one.first = first;
  stand_in_line(state, one);
  if (!one.has_limits()) state.signatures.note_change(one);
}

void count_in_line(machine_state& state, entry& one, std::uint64_t delta) {
  if (one.line == nullptr) return;
  unshelve_line(state, *one.line);
  change_ready(state, *one.line, delta);
}

void stand_anew(machine_state& state, entry& one) {
  leave_line(state, one);
  stand_in_line(state, one);
}

void open_lines(machine_state& state, limited_key& key) {
  if (!key.plans.empty() && key.has_room(1, /*is_exempt=*/true)) state.opened_keys.insert(key.row);
  if (!key.shelved_lines.empty()) state.signatures.shelves().open_or_close(key);
  const bool has_many = key.lines.size() > visited_lines_max;
  for (auto next = key.lines.begin(); next != key.lines.end();) {
    auto& [id, line] = *next++;
    if (has_many && shelve_line(state, line)) continue;
    if (key.has_room(id.units, id.is_exempt, id.is_waking) != line.is_open) show_first(state, line);
  }
}

std::optional<ready_head> find_first_unkeyed(machine_state& state, const entry& beside) {
  while (const auto head = first_of(beside.limited)) {
    entry& one = state.signatures.change(head->signature);
    if (one.find_room()) return head;
    stand_anew(state, one);
  }
  return std::nullopt;
}

}  // namespace hive::core
