#include "core/plans/plan_line.hpp"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "core/admission/key_state.hpp"
#include "core/admission/reservations.hpp"
#include "core/admission/task_index.hpp"
#include "core/admission/waiting_plans.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/state/task_at_work.hpp"

namespace hive::core {
namespace {

// Of one command; each that starts may write some thousand rows.
constexpr int begun_max = 16;
constexpr int looked_at_max = 2'000;

/// Whether the plan may start from `place`, after larger requests that it would overtake have got their reservations.
bool admit_plan(context& on, const v1::TaskStatus& parent, const ready_place& place) {
  if (!parent.has_limits()) return true;
  const signature_table::entry& signature = on.state.signatures.at(parent.signature_id());
  const auto fits = [&](const signature_table::ask& one) {
    return one.key->has_room(one.units, signature.is_exempt());
  };
  while (std::all_of(signature.asks.begin() + 1, signature.asks.end(), fits)) {
    if (!reserve_for_overtaken(on, signature, place, /*is_plan=*/true)) return true;
  }
  return false;
}

void begin(context& on, plan_record& plan, v1::TaskStatus& parent) {
  adopt_parent(on, plan.id, parent);
  set_plan_state(on, plan, plan.status.is_paused() ? v1::PLAN_STATE_PAUSED : v1::PLAN_STATE_RUNNING);
  if (!plan.status.retries_items_only()) plan.status.clear_early_end();
  emit_plan(on, event_name::plan_started, plan);
  // Of one that is run again what did not end well is set back first.
  start_sweep(on, plan, plan.status.steps_final() != 0 ? v1::PlanStatus::SWEEP_RETRY : v1::PlanStatus::SWEEP_START);
  settle(on, plan);
  store_plan(on, plan);
}

/// True if it had room, and has begun.
bool begin_if_it_fits(context& on, const ready_place& place) {
  const plan_id id{place.task};
  const working_on waiting{on, id};
  v1::TaskStatus parent = require_step(on, id);
  if (!admit_plan(on, parent, place)) return false;
  auto plan = load_plan(on, id);
  if (!plan) throw broken_invariant{to_string(id) + " waits for its limits and has no plan"};
  begin(on, *plan, parent);
  return true;
}

/// The first plan behind `last` at one of these keys that still have room.
std::optional<ready_place> find_next(context& on, const std::set<std::string>& keys,
                                     const std::optional<ready_place>& last) {
  std::optional<ready_place> next;
  for (const std::string& row : keys) {
    const limited_key* const opened = on.state.signatures.limits().find(row);
    if (opened == nullptr || !opened->has_room(1, /*is_exempt=*/true)) continue;
    const auto first = last ? opened->plans.upper_bound(*last) : opened->plans.begin();
    if (first != opened->plans.end() && (!next || *first < *next)) next = *first;
  }
  return next;
}

/// Looks at those from this one on with the next tick.
void go_on_later(context& on, const ready_place& from) {
  arm_named_timer(on, on.now, timer_kind::plan_line, plan_line_key(from));
}

/// Its parent stays blocked, for another reason.
void change_reason(context& on, plan_id id, v1::TaskStatus& parent, v1::Reason reason) {
  erase_index(on, id, parent);
  parent.set_reason(reason);
  put_index(on, id, parent);
  store_status(on, id, parent);
}

}  // namespace

v1::Reason find_plan_obstacle(context& on, const v1::TaskStatus& parent) {
  const ready_place last = place_of_plan(task_id{std::numeric_limits<std::uint64_t>::max()}, parent);
  return admit_plan(on, parent, last) ? v1::REASON_UNSPECIFIED : v1::REASON_PLAN_LIMITS;
}

void begin_successor(context& on, plan_id id) {
  auto plan = load_plan(on, id);
  auto parent = load_status(on, id);
  if (!plan || !parent || plan->status.state() != v1::PLAN_STATE_WAITING) return;
  const v1::Reason obstacle = find_plan_obstacle(on, *parent);
  if (obstacle == v1::REASON_UNSPECIFIED) return begin(on, *plan, *parent);
  change_reason(on, id, *parent, obstacle);
}

void leave_plan_line(context& on, plan_id id) {
  v1::TaskStatus parent = require_step(on, id);
  change_reason(on, id, parent, v1::REASON_PLAN_CANCELED);
}

void begin_plans_in_line(context& on) {
  int begun = 0;
  int looked_at = 0;
  // A plan whose steps are no work may end at once, and make room again.
  while (!on.state.opened_keys.empty()) {
    const std::set<std::string> keys = std::exchange(on.state.opened_keys, {});
    std::optional<ready_place> last;
    while (const auto next = find_next(on, keys, last)) {
      if (begun == begun_max || ++looked_at > looked_at_max) {
        on.state.opened_keys.clear();
        return go_on_later(on, {});
      }
      last = next;
      if (begin_if_it_fits(on, *next)) ++begun;
    }
  }
}

void on_line_timer(context& on, std::string_view cursor) {
  std::vector<ready_place> places;
  on.tables.scan(table::plan_line, cursor, [&](std::string_view row, std::string_view) {
    places.push_back(place_of_plan(row));
    return places.size() < looked_at_max;
  });
  int begun = 0;
  for (const ready_place& place : places) {
    if (begun == begun_max) return go_on_later(on, place);
    // One that began before may have canceled it.
    if (on.tables.get(table::plan_line, plan_line_key(place)) && begin_if_it_fits(on, place)) ++begun;
  }
  if (places.size() == looked_at_max) go_on_later(on, places.back());
}

}  // namespace hive::core
