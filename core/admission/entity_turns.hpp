#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: entities take turns by means of tickets (core/records/ticket_rows.hpp).
namespace hive::core {

/// Does not store. Call when a message or a restart has just woken the task. A guarded entity then moves behind the
/// queued tasks of its priority. It never ends, so its own id would put it before all newer tasks forever.
void queue_entity_last(context& on, task_id id, v1::TaskStatus& status);

/// Call when the task has left its queue.
void drop_ticket(context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
