#include "core/admission/admission.hpp"

#include <algorithm>
#include <map>
#include <span>
#include <string_view>

#include "base/wording.hpp"
#include "core/admission/fairness.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/lines.hpp"
#include "core/admission/queue_shares.hpp"
#include "core/plans/plan_line.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

using entry = signature_table::entry;

ready_place place_of(std::int32_t priority, task_id id) {
  return {read_u32(key{}.inverted_priority(priority), 0), id.value};
}

/// The first ready task of a signature.
std::optional<ready_place> find_first(const table_reader& tables, std::uint32_t signature) {
  std::optional<ready_place> first;
  tables.scan(table::ready, key{}.u32(signature), [&](std::string_view at, std::string_view) {
    if (read_u32(at, 0) == signature) first = {read_u32(at, 4), read_u64(at, 8)};
    return false;
  });
  return first;
}

/// Of one without limits.
void look_for_room(machine_state& state, entry& one) {
  const bool has_room = one.find_room();
  if (has_room == one.has_room) return;
  one.has_room = has_room;
  const std::uint64_t ready = static_cast<std::uint64_t>(one.ready->value) + one.limited_ready;
  state.startable += has_room ? ready : 0 - ready;
}

void reconsider(machine_state& state, limited_key& key) {
  if (key.is_fair) return;  // it has no bounds
  for (const std::uint32_t id : key.signatures) look_for_room(state, state.signatures.change(id));
  open_lines(state, key);
}

/// Most changes make no difference to anybody.
void change_used(machine_state& state, limited_key& key, std::int64_t delta) {
  const auto room = [&key] {
    const std::uint64_t max = key.bounds.max_running;
    return max == 0 ? key.units_max : std::min<std::uint64_t>(key.units_max, max - std::min(max, key.used));
  };
  const std::uint64_t before = room();
  key.used += static_cast<std::uint64_t>(delta);
  if (room() != before) reconsider(state, key);
}

/// What a task that somebody has holds. Arrays run nothing themselves, and hold nothing; plans do not either, and hold
/// no place in a queue, but the limits that they ask for as a whole.
std::span<const signature_table::ask> units_of(const entry& one, const v1::TaskStatus& status) {
  const std::span<const signature_table::ask> asks{one.asks};
  if (status.is_array()) return {};
  if (!status.is_plan_parent()) return asks;
  return status.has_limits() ? asks.subspan(1) : asks.first(0);
}

}  // namespace

void put_ready(context& on, std::uint32_t signature, std::int32_t priority, task_id id) {
  on.tables.put(table::ready, key{}.u32(signature).inverted_priority(priority).u64(id.value), {});
  entry& one = on.state.signatures.change(signature);
  if (!one.has_limits()) return;
  const ready_place place = place_of(priority, id);
  if (!one.first || place < *one.first) set_first(on.state, one, place);
}

bool erase_ready(context& on, std::uint32_t signature, std::int32_t priority, task_id id) {
  const bool was_there = on.tables.erase(table::ready, key{}.u32(signature).inverted_priority(priority).u64(id.value));
  entry& one = on.state.signatures.change(signature);
  if (one.has_limits() && one.first == place_of(priority, id))
    set_first(on.state, one, find_first(on.tables, signature));
  return was_there;
}

void count_ready(context& on, std::uint32_t signature, std::int64_t delta) {
  entry& one = on.state.signatures.change(signature);
  on.state.counters.add(*one.ready, delta);
  one.asks.front().key->waiting += static_cast<std::uint64_t>(delta);
  if (one.has_limits()) {
    count_in_line(on.state, one, static_cast<std::uint64_t>(delta));
  } else if (one.has_room) {
    on.state.startable += static_cast<std::uint64_t>(delta);
  }
  if (one.fair == nullptr || one.is_kept) return;
  one.fair->waiting += static_cast<std::uint64_t>(delta);
  note_activity(on, *one.fair);
}

void ask_for_limits(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec* spec) {
  if (!status.has_limits() || on.state.signatures.at(status.signature_id()).has_limits()) return;
  const v1::TaskSpec read = spec != nullptr ? v1::TaskSpec{} : require_spec_without_payload(on, id);
  const v1::TaskSpec& asked = spec != nullptr ? *spec : read;
  // Its plan may hold all that it asks for.
  if (!asked.limits().empty() || asked.has_fairness()) ask_for_holds(on, status, asked, {});
}

void ask_for_holds(context& on, v1::TaskStatus& status, const v1::TaskSpec& spec,
                   const std::vector<std::string>& holds) {
  forget_limits(on, status);
  signature_table& signatures = on.state.signatures;
  const std::uint32_t limited =
      signatures.intern_limited(status.signature_id(), spec, holds, on.state.counters, on.tables);
  on.state.meta.next_signature = signatures.size() + 1ULL;
  signatures.count_task(limited, 1, on.state.counters);
  signatures.count_task(status.signature_id(), -1, on.state.counters);
  status.set_signature_id(limited);
}

void forget_limits(context& on, v1::TaskStatus& status) {
  signature_table& signatures = on.state.signatures;
  const std::uint32_t limited = status.signature_id();
  const std::uint32_t other = signatures.at(limited).record.worker_signature_id();
  if (other == 0) return;
  signatures.count_task(other, 1, on.state.counters);
  signatures.count_task(limited, -1, on.state.counters);
  status.set_signature_id(other);
}

void take_units(context& on, const v1::TaskStatus& status) {
  // Its keys stay where they are while the task has this signature.
  const entry& one = on.state.signatures.at(status.signature_id());
  for (const auto& [asked, units] : units_of(one, status)) {
    change_used(on.state, *asked, units);
    if (asked->bounds.interval_us != 0) spend_rate(on, *asked, units);
  }
  if (status.is_array() || status.is_plan_parent()) return;
  begin_turn(on, *one.asks.front().key);
  charge_in_advance(on, one);
}

void free_units(context& on, const v1::TaskStatus& status) {
  const entry& one = on.state.signatures.at(status.signature_id());
  for (const auto& [asked, units] : units_of(one, status)) change_used(on.state, *asked, -std::int64_t{units});
  if (status.is_array() || status.is_plan_parent()) return;
  const std::int64_t held_ms = on.now - status.leased_unix_ms();
  end_turn(on, *one.asks.front().key, held_ms);
  charge_time(on, one, held_ms);
}

std::optional<error> check_room(const context& on, task_id id, const v1::TaskStatus& status) {
  const entry& one = on.state.signatures.at(status.signature_id());
  if (const v1::Hold* const hold = find_hold(on, id, one.record.type()))
    return error{
        errc::failed_precondition, "the task is on hold; release it with: hivectl hold release " + hold->name(), {}};
  for (const auto& [asked, units] : one.asks) {
    if (!asked->has_room(units))
      return error{errc::failed_precondition, describe_key(asked->row) + " has no free capacity", {}};
  }
  return std::nullopt;
}

std::optional<error> check_queue_room(context& on, const v1::TaskSpec& spec, const std::string& path) {
  const bool waits_for_time = spec.delay_ms() > 0 || spec.not_before_unix_ms() > on.now;
  if (!on.has_level_19() || waits_for_time) return std::nullopt;
  limit_table& limits = on.state.signatures.limits();
  const std::string_view name = spec.queue().empty() ? default_queue : std::string_view{spec.queue()};
  const v1::Queue* const set = limits.queue(name);
  if (set == nullptr || set->max_queued() == 0) return std::nullopt;
  const limited_key* const queue = limits.find(queue_row(name));
  if (queue == nullptr || queue->waiting < set->max_queued()) return std::nullopt;
  return error{errc::resource_exhausted,
               "queue " + in_quotes(set->name()) + " is full: " + std::to_string(queue->waiting) +
                   reworded(" tasks are waiting", " tasks wait in it"),
               path + "queue"};
}

std::optional<error> check_asks(const context& on, const v1::TaskSpec& spec, const field_path& path) {
  if (!on.has_level_19()) return std::nullopt;
  if (auto checked = check_limit_uses(spec, on.state.limits, path); !checked) return checked.failure();
  std::map<std::string_view, std::uint64_t> units;  // of all keys of a limit
  for (int i = 0; i < spec.limits_size(); ++i) {
    const v1::LimitUse& use = spec.limits(i);
    const std::uint64_t asked = units[use.name()] += use.units();
    const std::uint32_t total = on.state.signatures.limits().bounds_of_row(total_row(use.name())).max_running;
    if (total != 0 && asked > total)
      return error{errc::invalid_argument,
                   reworded("the task asks for " + std::to_string(asked) + " units across the keys of limit " +
                                in_quotes(use.name()) + ", which allows " + std::to_string(total) + " in total",
                            "is " + std::to_string(asked) + " with the other keys of limit " + in_quotes(use.name()) +
                                ", whose total is " + std::to_string(total)),
                   path + "limits" + index_path(i) + ".units"};
    if (use.key().find("${{") != std::string::npos) continue;  // looked at when it has its value
    const std::string row = key_row(use.name(), use.key());
    const limit_bounds bounds = on.state.signatures.limits().bounds_of_row(row);
    const auto refuse_units = [&](const std::string& has) {
      return error{errc::invalid_argument,
                   reworded("the task asks for " + std::to_string(use.units()) + " units, but ",
                            "is " + std::to_string(use.units()) + ", and ") +
                       describe_key(row) + has,
                   path + "limits[" + std::to_string(i) + "].units"};
    };
    if (bounds.max_running != 0 && use.units() > bounds.max_running)
      return refuse_units(reworded(" allows only ", " has ") + std::to_string(bounds.max_running));
    if (bounds.burst != 0 && use.units() > bounds.burst)
      return refuse_units(reworded(" allows a burst of only " + std::to_string(bounds.burst),
                                   " lets " + std::to_string(bounds.burst) + " start at once"));
  }
  return std::nullopt;
}

void reconsider(context& on, limited_key& key) { reconsider(on.state, key); }

void give_new_turns(machine_state& state, const limited_key& key) {
  for (const std::uint32_t id : key.signatures) stand_anew(state, state.signatures.change(id));
}

void change_total(context& on, const std::string& limit, bool has_total) {
  signature_table& signatures = on.state.signatures;
  for (std::uint32_t id = 1; id <= signatures.size(); ++id) {
    if (!signatures.at(id).has_limits()) continue;
    if (has_total) {
      signatures.ask_for_total(id, limit, on.tables);
    } else {
      const auto first = signatures.at(id).first;
      set_first(on.state, signatures.change(id), std::nullopt);  // it may stand in line at the total
      signatures.forget_total(id, limit);
      set_first(on.state, signatures.change(id), first);
    }
  }
  limited_key* const total = signatures.limits().find(total_row(limit));
  for (const limited_key* const one : signatures.limits().keys_of(key_row(limit, {}))) {
    if (total == nullptr) {  // whoever waited for it may start
      if (!one->plans.empty()) on.state.opened_keys.insert(one->row);
      continue;
    }
    total->used += one->used;
    total->plans.insert(one->plans.begin(), one->plans.end());
  }
}

void pause_type(context& on, const std::string& type, bool is_paused) {
  signature_table& signatures = on.state.signatures;
  for (std::uint32_t id = 1; id <= signatures.size(); ++id) {
    const entry& one = signatures.at(id);
    if (one.has_limits() || one.record.type() != type) continue;
    signatures.change(id).is_paused = is_paused;
    look_for_room(on.state, signatures.change(id));
  }
}

void look_at_holds(context& on) {
  signature_table& signatures = on.state.signatures;
  for (std::uint32_t id = 1; id <= signatures.size(); ++id) {
    entry& one = signatures.change(id);
    if (one.fair == nullptr || one.is_kept == one.find_hold(signatures.limits())) continue;
    one.is_kept = !one.is_kept;
    const auto ready = static_cast<std::uint64_t>(one.ready->value);
    one.fair->waiting += one.is_kept ? 0 - ready : ready;
    note_activity(on, *one.fair);
  }
}

void load_admission(machine_state& state, const table_reader& tables) {
  tables.scan(table::lease, {}, [&](std::string_view at, std::string_view) {
    v1::TaskStatus status;
    if (!read_message(tables, table::task_status, at.substr(8), status)) return true;
    const entry& one = state.signatures.at(status.signature_id());
    for (const auto& [asked, units] : units_of(one, status)) asked->used += units;
    const bool is_run = !status.is_array() && !status.is_plan_parent();
    if (one.fair != nullptr && is_run) one.fair->advance += advance_of(one);
    return true;
  });
  state.startable = 0;
  for (std::uint32_t id = 1; id <= state.signatures.size(); ++id) {
    entry& one = state.signatures.change(id);
    const auto waiting = static_cast<std::uint64_t>(one.ready->value);
    one.asks.front().key->waiting += waiting;
    if (one.fair != nullptr && !one.is_kept) one.fair->waiting += waiting;
    if (one.has_limits()) continue;
    one.has_room = one.find_room();
    if (one.has_room) state.startable += waiting;
  }
  for (std::uint32_t id = 1; id <= state.signatures.size(); ++id) {
    entry& one = state.signatures.change(id);
    if (one.has_limits() && one.ready->value != 0) set_first(state, one, find_first(tables, id));
  }
  load_plan_line(state, tables);
  load_fairness(state, tables);
  load_shares(state, tables);
}

}  // namespace hive::core
