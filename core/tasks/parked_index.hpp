#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: table::parked, which has a row for exactly the tasks whose JournalStatus.parking is set.
namespace hive::core {

/// Does not store. Marks the task as parked, unless it is already.
inline v1::JournalStatus::Parking& begin_parking(context& on, task_id id, v1::TaskStatus& status) {
  if (!status.journal().has_parking()) {
    on.tables.put(table::parked, key{}.u64(id.value), {});
    status.mutable_journal()->mutable_parking()->set_since_unix_ms(on.now);
  }
  return *status.mutable_journal()->mutable_parking();
}

/// Does not store. Call when a function has got past any bug that it had met, or has ended.
inline void end_parking(context& on, task_id id, v1::TaskStatus& status) {
  if (!status.journal().has_parking()) return;
  on.tables.erase(table::parked, key{}.u64(id.value));
  status.mutable_journal()->clear_parking();
}

}  // namespace hive::core
