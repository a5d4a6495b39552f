#include "core/admission/task_index.hpp"

#include "core/admission/admission.hpp"
#include "core/admission/array_record.hpp"
#include "core/admission/entity_turns.hpp"
#include "core/admission/family_load.hpp"
#include "core/admission/reservations.hpp"
#include "core/admission/resource_offer.hpp"
#include "core/admission/waiting_plans.hpp"
#include "core/records/ticket_rows.hpp"

namespace hive::core {
namespace {

/// With each change of the rows in table::lease.
void count_lease(context& on, const v1::TaskStatus& status, std::int32_t delta) {
  const auto holder = on.state.workers.find(status.worker_id());
  if (holder == on.state.workers.end()) return;  // it has none, or is gone
  HIVE_ASSERT(delta > 0 || holder->second.held > 0);
  holder->second.held += static_cast<std::uint32_t>(delta);
  count_grant(on.state, status, delta);
  const worker_id worker{status.worker_id()};
  std::vector<worker_id>& changed = on.state.changed_workers;
  if (changed.empty() || changed.back() != worker) changed.push_back(worker);
}

/// The task keeps its ticket.
void erase_index_row(context& on, task_id id, const v1::TaskStatus& status) {
  bool is_there = true;
  if (status.state() == v1::TASK_STATE_QUEUED) {
    const task_id listed{id_in_line(on.tables, id.value, status)};
    is_there = erase_ready(on, status.signature_id(), line_priority(status), listed);
    if (listed != id) cancel_reservations(on, on.state.signatures.at(status.signature_id()), id);
    count_ready(on, status.signature_id(), -1);
    if (status.has_family()) count_pending(on, status.family(), task_tier(status.family().depth()), -1);
  } else if (is_held(status.state())) {
    is_there = on.tables.erase(table::lease, key{}.u64(status.worker_id()).u64(id.value));
    count_lease(on, status, -1);
  } else {
    is_there = on.tables.erase(table::task_by_state, key{}.u8(static_cast<std::uint8_t>(status.state())).u64(id.value));
    if (status.reason() == v1::REASON_PLAN_LIMITS) erase_plan_line(on, id, status);
  }
  if (!is_there) throw broken_invariant{to_string(id) + " is missing in the index of its state"};
}

}  // namespace

void put_index(context& on, task_id id, const v1::TaskStatus& status) {
  if (status.state() == v1::TASK_STATE_QUEUED) {
    put_ready(on, status.signature_id(), line_priority(status), task_id{id_in_line(on.tables, id.value, status)});
    count_ready(on, status.signature_id(), 1);
    if (status.has_family()) count_pending(on, status.family(), task_tier(status.family().depth()), 1);
  } else if (is_held(status.state())) {
    on.tables.put(table::lease, key{}.u64(status.worker_id()).u64(id.value), {});
    count_lease(on, status, 1);
  } else {
    on.tables.put(table::task_by_state, key{}.u8(static_cast<std::uint8_t>(status.state())).u64(id.value), {});
    if (status.reason() == v1::REASON_PLAN_LIMITS) put_plan_line(on, id, status);
  }
}

void erase_index(context& on, task_id id, const v1::TaskStatus& status) {
  erase_index_row(on, id, status);
  if (status.state() == v1::TASK_STATE_QUEUED) drop_ticket(on, id, status);
}

bool is_in_line(const v1::TaskStatus& status) {
  return status.state() == v1::TASK_STATE_QUEUED || (status.is_array() && status.state() == v1::TASK_STATE_RUNNING);
}

void stand_elsewhere(context& on, task_id id, v1::TaskStatus& status, const std::function<void()>& change) {
  if (!status.is_array() || !is_in_line(status)) {
    erase_index_row(on, id, status);
    change();
    put_index(on, id, status);
    return store_status(on, id, status);
  }
  array_record array = require_array(on, status.array_id());
  const bool was_held_up = array.row.is_held_up();
  array.row.set_is_held_up(true);
  store_array(on, array);
  change();
  store_status(on, id, status);
  array.row.set_signature_id(status.signature_id());
  array.row.set_priority(line_priority(status));
  array.row.set_is_held_up(was_held_up);
  store_array(on, array);
}

}  // namespace hive::core
