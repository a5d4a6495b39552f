#include "core/admission/reservations.hpp"

#include <algorithm>
#include <optional>
#include <vector>

#include "core/admission/aging.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/kept_units.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/worker_reservations.hpp"
#include "core/records/ticket_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

using entry = signature_table::entry;
using ask = signature_table::ask;

constexpr std::int64_t review_interval_ms = 1'000;
/// The first so many waiters of each size are candidates for a reservation, and so many of these are examined.
constexpr std::size_t candidates_max = 32;
/// So many of the waiters that a reservation keeps out are examined at each review.
constexpr std::size_t kept_out_max = 256;

/// Whether the signature is listed among the waiters of this key. Steps that borrow from their plan are left out: they
/// can always run on its units. So are workflows that keep their own.
bool is_listed(const entry& signature, const ask& one) {
  return signature.loans.empty() && !signature.record.has_kept_units() &&
         (is_limit_row(one.key->row) || one.key->row.front() == total_mark);
}

ready_place place_of_waiter(const context& on, const limited_key& key, const ready_head& waiter) {
  return present_place(on, on.state.signatures.at(waiter.signature), waiter.place, key.plans.contains(waiter.place));
}

bool needs_all_limits_of(const entry& rival, const entry& signature) {
  const auto& uses = signature.record.limits();
  return std::all_of(uses.begin(), uses.end(),
                     [&](const v1::LimitUse& use) { return units_held(rival.record.limits(), use) != 0; });
}

/// Whether the key's next free unit would go to a request behind `place` that can do without the other limits of
/// `signature`. Without such a rival, the unit stays free until the other limits have room.
bool has_rival_behind(const context& on, const limited_key& key, const entry& signature, const ready_place& place) {
  bool is_found = false;
  for (const auto& [units, waiters] : key.waiters) {
    std::size_t count = 0;
    for (auto one = waiters.begin(); one != waiters.end() && count < candidates_max; ++one, ++count) {
      if (needs_all_limits_of(on.state.signatures.at(one->signature), signature)) continue;
      if (place_of_waiter(on, key, *one) < place) return false;
      is_found = true;
      break;
    }
  }
  return is_found;
}

bool has_worker(const machine_state& state, std::uint32_t worker_signature) {
  return std::any_of(state.workers.begin(), state.workers.end(), [&](const auto& registered) {
    const worker_entry& worker = registered.second;
    return worker.record.state() == v1::WORKER_STATE_ACTIVE && worker.record.spec().slots() != 0 &&
           std::binary_search(worker.signatures.begin(), worker.signatures.end(), worker_signature);
  });
}

/// Whether reservations are all that a task needs to start. Otherwise one would keep units idle for nothing.
bool lacks_only_units(const context& on, task_id id, const v1::TaskStatus& status, const entry& signature) {
  const std::int32_t priority = status.is_plan_parent() ? status.priority() : line_priority(status);
  const ready_place place = present_place(
      on, signature, {read_u32(key{}.inverted_priority(priority), 0), id_in_line(on.tables, id.value, status)},
      status.is_plan_parent());
  const bool can_be_reserved = std::all_of(signature.asks.begin() + 1, signature.asks.end(), [&](const ask& one) {
    if (one.key->has_room(one.units, /*is_exempt=*/true)) return true;
    if (!is_listed(signature, one) || !one.key->has_room(0) || one.units > one.key->bounds.max_running) return false;
    return one.units > 1 || has_rival_behind(on, *one.key, signature, place);
  });
  if (!can_be_reserved || status.is_plan_parent()) return can_be_reserved;
  const std::uint32_t worker_signature = signature.record.worker_signature_id();
  return on.state.signatures.at(worker_signature).has_room && find_hold(on, id, signature.record.type()) == nullptr &&
         has_worker(on.state, worker_signature);
}

struct overtaken_waiter {
  ready_head head;
  std::uint32_t units = 0;
};

/// Whether a request that needs several limits lacks room in one, or has got that room only by a reservation.
bool is_gathering(const entry& signature) {
  return signature.record.limits_size() > 1 && (signature.is_exempt() || !signature.find_room());
}

/// The requests that are ahead of `place` and that `taken` would leave no room for, in order: larger ones that do not
/// fit, and those that need other limits too.
std::vector<overtaken_waiter> find_overtaken(const context& on, const ask& taken, const ready_place& place) {
  const limited_key& key = *taken.key;
  std::vector<overtaken_waiter> found;
  for (const auto& [units, waiters] : key.waiters) {
    if (key.has_room(units + taken.units) || units > key.bounds.max_running) continue;
    const bool is_too_large = !key.has_room(units);
    std::size_t count = 0;
    for (auto one = waiters.begin(); one != waiters.end() && count < candidates_max; ++one, ++count) {
      const ready_place present = place_of_waiter(on, key, *one);
      if (present >= place && !is_too_large) break;
      if (present < place && (is_too_large || is_gathering(on.state.signatures.at(one->signature))))
        found.push_back({{present, one->signature}, units});
    }
  }
  std::sort(found.begin(), found.end(), [](const auto& left, const auto& right) { return left.head < right.head; });
  if (found.size() > candidates_max) found.resize(candidates_max);
  return found;
}

bool reserve_at(context& on, const ask& taken, const ready_place& place) {
  const limited_key& key = *taken.key;
  const auto overtaken = find_overtaken(on, taken, place);
  if (overtaken.empty()) return false;
  std::int64_t review_unix_ms = due_after(on.now, review_interval_ms);
  for (const auto& [head, units] : overtaken) {
    const task_id id{task_in_line(on.tables, head.place.task)};
    const v1::TaskStatus status = load_status(on, id).value();
    const std::int64_t due = reservation_due(key, status);
    if (due > on.now) {
      review_unix_ms = std::min(review_unix_ms, due);
    } else if (lacks_only_units(on, id, status, on.state.signatures.at(head.signature))) {
      v1::Reservation reservation;
      reservation.set_units(units);
      begin_reservation(on, key.row, id, head.signature, reservation);
      return true;
    }
  }
  store_reservation(on, key.row, nullptr, review_unix_ms);  // spares the starts until then this search
  return false;
}

/// Whether a plan that encloses the task, or whose function has called it, holds units of the key in this row.
bool is_below_holder(const context& on, task_id id, const std::string& row) {
  const auto is_same_key = [&](const ask& one) { return one.key->row == row; };
  for (auto status = load_status(on, id); status;) {
    if (status->parent().is_detached()) return false;
    std::uint64_t above = status->plan_id() != 0 ? status->plan_id() : status->parent().task_id();
    if (above == 0 && views::is_item(*status)) above = read_array(on.tables, status->array_id()).task_id();
    status = above != 0 ? load_status(on, task_id{above}) : std::nullopt;
    if (!status || !status->is_plan_parent() || !status->has_limits() || !is_held(status->state())) continue;
    const auto& asks = on.state.signatures.at(status->signature_id()).asks;
    if (std::any_of(asks.begin(), asks.end(), is_same_key)) return true;
  }
  return false;
}

/// The first waiters that lack only the units that are reserved.
std::vector<task_id> find_kept_out(const context& on, const limited_key& asked) {
  std::vector<task_id> found;
  for (const auto& [units, waiters] : asked.waiters) {
    if (!asked.has_room(units, /*is_exempt=*/true)) break;
    for (auto head = waiters.begin(); head != waiters.end() && found.size() < kept_out_max; ++head) {
      if (asked.plans.contains(head->place)) {
        found.push_back(task_id{head->place.task});
        continue;
      }
      scan_prefix(on.tables, table::ready, key{}.u32(head->signature), [&](std::string_view at, std::string_view) {
        found.push_back(task_id{task_in_line(on.tables, read_u64(at, 8))});
        return found.size() < kept_out_max;
      });
    }
  }
  return found;
}

/// Whether the reservation keeps out work that a workflow with kept units waits for. The reserving task may need those
/// units too, whatever their key.
bool blocks_keeper(const context& on, const limited_key& asked) {
  if (!first_key(on.tables, table::kept_units)) return false;
  const std::vector<task_id> kept_out = find_kept_out(on, asked);
  return std::any_of(kept_out.begin(), kept_out.end(), [&](task_id id) {
    const auto status = load_status(on, id);
    return status && is_below_keeper(on, *status);
  });
}

/// Whether the reservation keeps out work that a plan with units of the key waits for. That plan would never end.
bool blocks_holder(const context& on, const limited_key& asked, const v1::Reservation& reservation) {
  if (asked.has_room(reservation.units(), /*is_exempt=*/true)) return false;
  const std::vector<task_id> kept_out = find_kept_out(on, asked);
  return std::any_of(kept_out.begin(), kept_out.end(), [&](task_id id) { return is_below_holder(on, id, asked.row); });
}

}  // namespace

ready_place present_place(const context& on, const entry& signature, const ready_place& place, bool is_plan) {
  const std::int64_t aging_ms = is_plan ? 0 : signature.queue().bounds.aging_ms;
  return {present_priority(place.inverted_priority, aging_ms, on.now), place.task};
}

std::int64_t reservation_due(const limited_key& key, const v1::TaskStatus& status) {
  return due_after(status.queued_unix_ms(), key.bounds.reserve_after_ms);
}

std::int64_t end_of_pause(const context& on, const limited_key& key) {
  return due_after(on.now, key.bounds.reserve_after_ms);
}

void begin_reservation(context& on, const std::string& row, task_id id, std::uint32_t signature,
                       v1::Reservation& reservation) {
  reservation.set_task_id(id.value);
  reservation.set_since_unix_ms(on.now);
  reservation.set_signature_id(signature);
  store_reservation(on, row, &reservation, due_after(on.now, review_interval_ms));
}

void add_waiter(const entry& signature, const ready_place& place) {
  for (const ask& one : signature.asks) {
    if (is_listed(signature, one)) one.key->waiters[one.units].insert({place, signature.record.id()});
  }
}

void remove_waiter(const entry& signature, const ready_place& place) {
  for (const ask& one : signature.asks) {
    if (!is_listed(signature, one)) continue;
    const auto size = one.key->waiters.find(one.units);
    size->second.erase({place, signature.record.id()});
    if (size->second.empty()) one.key->waiters.erase(size);
  }
}

bool reserve_for_overtaken(context& on, const entry& taker, const ready_place& place, bool is_plan) {
  if (!taker.has_limits() || taker.is_exempt()) return false;
  return std::any_of(taker.asks.begin() + 1, taker.asks.end(), [&](const ask& one) {
    const limited_key& key = *one.key;
    const bool may_reserve = key.bounds.max_running != 0 && key.reserved == 0 && key.review_unix_ms <= on.now;
    return may_reserve && reserve_at(on, one, present_place(on, taker, place, is_plan));
  });
}

void use_reservations(context& on, const entry& signature) {
  for (const ask& one : signature.asks) {
    if (one.key->reserved_signature == signature.record.id())
      store_reservation(on, one.key->row, nullptr, end_of_pause(on, *one.key));
  }
}

void cancel_reservations(context& on, const entry& signature, task_id id) {
  if (!on.state.reserved_workers.empty()) cancel_worker_reservations(on, signature.record.id(), id);
  for (const ask& one : signature.asks) {
    if (one.key->reserved_task == id.value) store_reservation(on, one.key->row, nullptr, 0);
  }
}

void note_freed_units(context& on, const limited_key& key) {
  if (!key.has_room(key.reserved, /*is_exempt=*/true)) return;
  // The units are all there. The task has this long to get a worker's slot.
  v1::LimitKey state;
  read_message(on.tables, table::limit_key, key.row, state);
  store_reservation(on, key.row, &state.reservation(), end_of_pause(on, key));
}

void review_reservation(context& on, const std::string& row, v1::LimitKey& state) {
  if (state.reservation().worker_id() != 0) {
    if (!is_worker_reservation_needed(on, state.reservation())) return state.clear_reservation();
    return state.set_review_unix_ms(due_after(on.now, review_interval_ms));
  }
  const task_id id{state.reservation().task_id()};
  const entry& signature = on.state.signatures.at(state.reservation().signature_id());
  const v1::TaskStatus status = load_status(on, id).value();
  if (!lacks_only_units(on, id, status, signature)) return state.clear_reservation();
  const limited_key& asked = *on.state.signatures.limits().find(row);
  if (!signature.find_room() && !blocks_holder(on, asked, state.reservation()) && !blocks_keeper(on, asked))
    return state.set_review_unix_ms(due_after(on.now, review_interval_ms));
  // The workers that could run the task have stayed busy, or others have to go first.
  state.clear_reservation();
  state.set_review_unix_ms(end_of_pause(on, asked));
}

}  // namespace hive::core
