#pragma once

#include "core/admission/aging.hpp"
#include "core/records/ticket_rows.hpp"

namespace hive::core {

/// Does not store. In a queue with aging, an entity with a ticket is as old as that ticket. Call before put_index().
inline void age_by_ticket(const context& on, task_id id, v1::TaskStatus& status) {
  if (!status.has_aged_priority() || id_in_line(on.tables, id.value, status) == id.value) return;
  v1::TaskStatus as_new = status;
  as_new.set_created_unix_ms(status.queued_unix_ms());
  status.set_aged_priority(place_in_line(on, as_new));
}

}  // namespace hive::core
