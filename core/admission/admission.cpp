#include "core/admission/admission.hpp"

#include <algorithm>
#include <map>
#include <span>
#include <string_view>
#include <utility>

#include "core/admission/abandoned_grants.hpp"
#include "core/admission/fairness.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/kept_units.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/lines.hpp"
#include "core/admission/plan_units.hpp"
#include "core/admission/queue_shares.hpp"
#include "core/admission/reservations.hpp"
#include "core/admission/resource_offer.hpp"
#include "core/admission/waiting_plans.hpp"
#include "core/admission/worker_reservations.hpp"
#include "core/records/lingering_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

using entry = signature_table::entry;

ready_place place_of(std::int32_t priority, task_id id) {
  return {read_u32(key{}.inverted_priority(priority), 0), id.value};
}

/// Of one without limits.
void look_for_room(machine_state& state, entry& one) {
  unshelve_lines(state, one.queue(), one.record.id());
  state.signatures.note_change(one);
  const bool has_room = one.find_room();
  if (has_room == one.has_room) return;
  one.has_room = has_room;
  const std::uint64_t ready = static_cast<std::uint64_t>(one.ready->value) + one.limited_ready;
  count_startable(state, one, has_room ? ready : 0 - ready);
}

void reconsider(machine_state& state, limited_key& key) {
  if (key.is_fair) return;  // it has no bounds
  for (const std::uint32_t id : key.signatures) look_for_room(state, state.signatures.change(id));
  if (key.row.front() == '\0') state.signatures.update_turn(key);
  open_lines(state, key);
}

void count_used(machine_state& state, limited_key& key, std::uint64_t delta) {
  limit_table& limits = state.signatures.limits();
  if (is_limit_row(key.row)) return limits.count_used(key, delta);
  key.used += delta;
  if (key.row.front() == '\0') limits.note_usage(key);
}

/// Most changes make no difference to anybody.
void change_used(machine_state& state, limited_key& key, std::int64_t delta) {
  const auto room = [&key] {
    const std::uint64_t max = key.bounds.max_running;
    const std::uint64_t wanted_max = std::uint64_t{key.units_max} + key.reserved;
    return max == 0 ? wanted_max : std::min(wanted_max, max - std::min(max, key.used));
  };
  const std::uint64_t before = room();
  count_used(state, key, static_cast<std::uint64_t>(delta));
  if (room() != before) reconsider(state, key);
}

/// What a task that somebody has holds. Arrays run nothing themselves, and hold nothing; plans do not either, and hold
/// no place in a queue, but the limits that they ask for as a whole.
std::span<const signature_table::ask> units_of(const entry& one, const v1::TaskStatus& status) {
  const std::span<const signature_table::ask> asks{one.asks};
  if (status.is_array() || status.has_sub_plan()) return {};
  if (!status.is_plan_parent()) return asks;
  return status.has_limits() ? asks.subspan(1) : asks.first(0);
}

/// Whether a workflow keeps its units of this key: one of a limit, or a limit's total.
bool is_keepable(const limited_key& key) { return is_limit_row(key.row) || key.row.front() == total_mark; }

/// A step begins (1) or ends (-1). What is left of its plan's units decides what the plan's other steps have to take.
void change_borrowed(machine_state& state, const entry& step, std::int64_t sign) {
  for (const signature_table::loan& loan : step.loans) {
    const std::uint64_t before = loan.key->used;
    loan.key->used += static_cast<std::uint64_t>(sign * step.record.limits(loan.limit).units());
    if (std::min(before, loan.key->used) >= loan.units) continue;
    for (const std::uint32_t id : loan.key->signatures) {
      entry& other = state.signatures.change(id);
      leave_line(state, other);
      other.apply_loans();
      stand_in_line(state, other);
    }
  }
}

/// Counts ready tasks in memory, apart from the signature's line.
void count_waiting(machine_state& state, entry& one, std::uint64_t delta) {
  one.queue().waiting += delta;
  if (one.record.is_waking()) one.queue().wakings += delta;
  state.signatures.limits().note_usage(one.queue());
  if (one.fair != nullptr && !one.is_kept) one.fair->waiting += delta;
  entry& beside = one.has_limits() ? state.signatures.change(one.record.worker_signature_id()) : one;
  state.signatures.note_change(beside);
  if (one.has_limits()) {
    beside.limited_queued += delta;
    count_limit_waiters(state, one, delta);
  } else if (one.has_room) {
    count_startable(state, one, delta);
  }
}

std::uint64_t surplus_of(std::uint32_t items) { return items == 0 ? 0 : items - 1; }

/// Calls `visit` with each array that has items for workers, and their number.
template <class Visitor>
void for_each_offering_array(const table_reader& tables, const Visitor& visit) {
  tables.scan(table::lease, {}, [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) != 0) return false;  // no worker holds an array
    v1::TaskStatus status;
    v1::Array array;
    const bool is_array = read_message(tables, table::task_status, at.substr(8), status) && status.is_array() &&
                          read_message(tables, table::array, array_key(status.array_id()), array);
    if (is_array && offered_items(array) != 0) visit(array, offered_items(array));
    return true;
  });
}

/// The signature of the plan of a step, if that plan holds limits.
const v1::Signature* find_holding_plan(const context& on, const v1::TaskSpec& spec) {
  if (spec.plan_id() == 0 || spec.limits().empty()) return nullptr;
  const auto parent = load_status(on, task_id{spec.plan_id()});
  if (!parent || !parent->has_limits()) return nullptr;
  const v1::Signature& held = on.state.signatures.at(parent->signature_id()).record;
  return held.limits().empty() ? nullptr : &held;
}

}  // namespace

void put_ready(context& on, std::uint32_t signature, std::int32_t priority, task_id id) {
  on.tables.put(table::ready, key{}.u32(signature).inverted_priority(priority).u64(id.value), {});
  entry& one = on.state.signatures.change(signature);
  one.rows.add(place_of(priority, id));
  update_first(on.state, one);
}

bool erase_ready(context& on, std::uint32_t signature, std::int32_t priority, task_id id) {
  const bool was_there = on.tables.erase(table::ready, key{}.u32(signature).inverted_priority(priority).u64(id.value));
  entry& one = on.state.signatures.change(signature);
  one.rows.remove(on.tables, signature, place_of(priority, id));
  update_first(on.state, one);
  cancel_reservations(on, one, id);
  return was_there;
}

void count_ready(context& on, std::uint32_t signature, std::int64_t delta) {
  entry& one = on.state.signatures.change(signature);
  on.state.counters.add(*one.ready, delta);
  // An array that has ended may still name a signature whose number has been given to another.
  if (delta != 0) count_waiting(on.state, one, static_cast<std::uint64_t>(delta));
  count_in_line(on.state, one, static_cast<std::uint64_t>(delta));
  if (one.fair != nullptr && !one.is_kept) note_activity(on, *one.fair);
}

void count_items(context& on, std::uint32_t signature, std::uint32_t before, std::uint32_t after) {
  const std::int64_t delta = std::int64_t{after} - std::int64_t{before};
  count_ready(on, signature, delta);
  const entry& one = on.state.signatures.at(signature);
  one.queue().surplus_items += surplus_of(after) - surplus_of(before);
  if (delta != 0) on.state.counters.add(items_counter(one.record.type()), delta);
}

void count_limit_waiters(machine_state& state, const entry& signature, std::uint64_t delta) {
  if (signature.record.has_kept_units()) return;
  std::string_view counted;
  auto asked = signature.asks.begin();                         // its queue, then its limits
  for (const v1::LimitUse& use : signature.record.limits()) {  // sorted by name
    const bool is_first_key = std::exchange(counted, use.name()) != use.name();
    state.signatures.limits().count_waiting(*(++asked)->key, delta, is_first_key);
  }
}

void ask_for_limits(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec* spec) {
  if (!status.has_limits()) return;
  const entry& present = on.state.signatures.at(status.signature_id());
  if (present.has_limits() && present.record.has_kept_units() == is_keeping_units(status)) return;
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
      signatures.intern_limited(status.signature_id(), spec, holds, find_holding_plan(on, spec),
                                is_keeping_units(status), on.state.counters, on.tables);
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
  const auto asks = units_of(one, status);
  for (const auto& asked : asks) {
    change_used(on.state, *asked.key, asked.units);
    const auto index = static_cast<std::size_t>(&asked - one.asks.data());
    if (asked.key->bounds.interval_us != 0) spend_rate(on, *asked.key, one.full_units(index));
  }
  if (!asks.empty() && !status.has_kept_units()) use_reservations(on, one);
  if (status.is_array() || status.is_plan_parent() || status.has_sub_plan()) return;
  change_borrowed(on.state, one, 1);
  begin_turn(on, one.queue());
  note_turn(on.state, one.queue());
  charge_in_advance(on, one);
}

void free_units(context& on, const v1::TaskStatus& status) {
  const entry& one = on.state.signatures.at(status.signature_id());
  const bool is_run = !status.is_array() && !status.is_plan_parent() && !status.has_sub_plan();
  if (is_run) change_borrowed(on.state, one, -1);  // first: it frees what a start would take after that
  for (const auto& [asked, units] : units_of(one, status)) {
    change_used(on.state, *asked, -std::int64_t{units});
    if (asked->reserved != 0) note_freed_units(on, *asked);
  }
  if (!is_run) return;
  end_turn(on, one.queue(), status.leased_unix_ms());
  note_turn(on.state, one.queue());
  charge_time(on, one, status.leased_unix_ms());
}

void take_limit_units(context& on, std::uint32_t signature) {
  const entry& one = on.state.signatures.at(signature);
  for (const auto& [asked, units] : one.asks) {
    if (is_keepable(*asked)) change_used(on.state, *asked, units);
  }
  change_borrowed(on.state, one, 1);
}

void free_limit_units(context& on, std::uint32_t signature) {
  const entry& one = on.state.signatures.at(signature);
  change_borrowed(on.state, one, -1);
  for (const auto& [asked, units] : one.asks) {
    if (!is_keepable(*asked)) continue;
    change_used(on.state, *asked, -std::int64_t{units});
    if (asked->reserved != 0) note_freed_units(on, *asked);
  }
}

std::optional<error> check_room(const context& on, task_id id, const v1::TaskStatus& status) {
  const entry& one = on.state.signatures.at(status.signature_id());
  if (const v1::Hold* const hold = find_hold(on, id, one.record.type()))
    return error{
        errc::failed_precondition, "the task is on hold; release it with: hivectl hold release " + hold->name(), {}};
  for (const auto& [asked, units] : one.asks) {
    if (!asked->has_room(units, one.is_exempt(), one.record.is_waking()))
      return error{errc::failed_precondition, describe_key(asked->row) + " has no free capacity", {}};
  }
  return std::nullopt;
}

std::optional<error> check_queue_room(context& on, const v1::TaskSpec& spec, const std::string& path) {
  const bool waits_for_time = spec.delay_ms() > 0 || spec.not_before_unix_ms() > on.now;
  if (waits_for_time) return std::nullopt;
  limit_table& limits = on.state.signatures.limits();
  const std::string_view name = spec.queue().empty() ? default_queue : std::string_view{spec.queue()};
  const v1::Queue* const set = limits.queue(name);
  if (set == nullptr || set->max_queued() == 0) return std::nullopt;
  const limited_key* const queue = limits.find(queue_row(name));
  if (queue == nullptr) return std::nullopt;
  const std::uint64_t waiting = queue->waiting - queue->wakings - queue->surplus_items;
  if (waiting < set->max_queued()) return std::nullopt;
  return error{errc::resource_exhausted,
               "queue " + in_quotes(set->name()) + " is full: " + std::to_string(waiting) + " tasks are waiting",
               path + "queue"};
}

std::optional<error> check_asks(const context& on, const v1::TaskSpec& spec, const field_path& path) {
  if (auto checked = check_limit_uses(spec, on.state.limits, path); !checked) return checked.failure();
  std::map<std::string_view, std::uint64_t> units;  // of all keys of a limit
  for (int i = 0; i < spec.limits_size(); ++i) {
    const v1::LimitUse& use = spec.limits(i);
    const std::uint64_t asked = units[use.name()] += use.units();
    const std::uint32_t total = on.state.signatures.limits().bounds_of_row(total_row(use.name())).max_running;
    if (total != 0 && asked > total)
      return error{errc::invalid_argument,
                   "the task asks for " + std::to_string(asked) + " units across the keys of limit " +
                       in_quotes(use.name()) + ", which allows " + std::to_string(total) + " in total",
                   path + "limits" + index_path(i) + ".units"};
    if (use.key().find("${{") != std::string::npos) continue;  // looked at when it has its value
    const std::string row = key_row(use.name(), use.key());
    const limit_bounds bounds = on.state.signatures.limits().bounds_of_row(row);
    const auto refuse_units = [&](const std::string& has) {
      return error{errc::invalid_argument,
                   "the task asks for " + std::to_string(use.units()) + " units, but " + describe_key(row) + has,
                   path + "limits[" + std::to_string(i) + "].units"};
    };
    if (bounds.max_running != 0 && use.units() > bounds.max_running)
      return refuse_units(" allows only " + std::to_string(bounds.max_running));
    if (bounds.burst != 0 && use.units() > bounds.burst)
      return refuse_units(" allows a burst of only " + std::to_string(bounds.burst));
  }
  if (auto kept = check_new_work_below_keepers(on, spec)) return kept;
  // A step of a running plan, whose templates have their values now.
  const v1::Signature* const plan = find_holding_plan(on, spec);
  return plan == nullptr ? std::nullopt : check_step_units(on, plan->limits(), spec, path);
}

void reconsider(context& on, limited_key& key) { reconsider(on.state, key); }

void change_total(context& on, const std::string& limit, bool has_total) {
  signature_table& signatures = on.state.signatures;
  if (const limited_key* const old = signatures.limits().find(total_row(limit)); old != nullptr && old->reserved != 0)
    store_reservation(on, total_row(limit), nullptr, 0);
  for (std::uint32_t id = 1; id <= signatures.size(); ++id) {
    entry& one = signatures.change(id);
    const auto& uses = one.record.limits();
    if (std::none_of(uses.begin(), uses.end(), [&](const v1::LimitUse& use) { return use.name() == limit; })) continue;
    leave_line(on.state, one);
    if (has_total) {
      signatures.ask_for_total(id, limit, on.tables);
    } else {
      signatures.forget_total(id, limit);
    }
    stand_in_line(on.state, one);
  }
  limited_key* const total = signatures.limits().find(total_row(limit));
  for (const limited_key* const one : signatures.limits().keys_of(key_row(limit, {}))) {
    if (total == nullptr) {  // whoever waited for it may start
      if (!one->plans.empty()) on.state.opened_keys.insert(one->row);
      continue;
    }
    total->used += one->used;
  }
  if (total != nullptr) stand_plans_at_keys(on.state, on.tables);
}

void pause_held_types(context& on, std::string_view type) {
  signature_table& signatures = on.state.signatures;
  for (std::uint32_t id = 1; id <= signatures.size(); ++id) {
    const entry& one = signatures.at(id);
    if (one.has_limits() || (!type.empty() && one.record.type() != type)) continue;
    signatures.change(id).is_paused = signatures.limits().hold_of_type(one.record.type()) != nullptr;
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
  signature_table& signatures = state.signatures;
  const auto count_held = [&](task_id, const v1::TaskStatus& status) {
    count_grant(state, status, 1, /*is_lease=*/is_held(status.state()));
    const entry& one = signatures.at(status.signature_id());
    for (const auto& [asked, units] : units_of(one, status)) count_used(state, *asked, units);
    if (status.is_array() || status.is_plan_parent() || status.has_sub_plan()) return;
    change_borrowed(state, one, 1);
    fair_key_of(one).advance += advance_of(one);
  };
  tables.scan(table::lease, {}, [&](std::string_view at, std::string_view) {
    v1::TaskStatus status;
    if (read_message(tables, table::task_status, at.substr(8), status)) count_held(task_id{read_u64(at, 8)}, status);
    return true;
  });
  for_each_lingering(tables, count_held);
  tables.scan(table::kept_units, {}, [&](std::string_view, std::string_view signature) {
    const entry& one = signatures.at(read_u32(signature, 0));
    for (const auto& [asked, units] : one.asks) {
      if (is_keepable(*asked)) count_used(state, *asked, units);
    }
    change_borrowed(state, one, 1);
    return true;
  });
  for (const auto& worker : state.workers) count_abandoned(state, tables, {worker.first});
  for_each_offering_array(tables, [&](const v1::Array& array, std::uint32_t items) {
    signatures.at(array.signature_id()).queue().surplus_items += surplus_of(items);
  });
  state.startable = state.startable_requests = 0;
  for (std::uint32_t id = 1; id <= signatures.size(); ++id) {
    entry& one = signatures.change(id);
    if (!one.has_limits()) one.has_room = one.find_room();
  }
  for (std::uint32_t id = 1; id <= signatures.size(); ++id) {
    entry& one = signatures.change(id);
    if (one.ready->value == 0) continue;
    count_waiting(state, one, static_cast<std::uint64_t>(one.ready->value));
    one.rows.load(tables, id);
    update_first(state, one);
  }
  load_plan_line(state, tables);
  load_fairness(state, tables);
  load_shares(state, tables);
  load_worker_reservations(state, tables);
}

}  // namespace hive::core
