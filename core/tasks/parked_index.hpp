#pragma once

#include "core/records/journal_reader.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: table::parked, which has a row for exactly the tasks whose JournalStatus.parking is set.
namespace hive::core {

using parking_status = v1::JournalStatus::Parking;

inline bool is_parked_for(const v1::TaskStatus& status, parking_status::Cause cause) {
  return status.journal().has_parking() && status.journal().parking().cause() == cause;
}

/// Call when a parked task may have begun or ceased to need an operator.
inline void index_parking(context& on, task_id id, const v1::TaskStatus& status) {
  on.tables.put(table::parked, key{}.u64(id.value), needs_operator(status) ? "o" : "");
}

/// Does not store. Marks the task as parked for this cause, unless it is already.
inline parking_status& begin_parking(context& on, task_id id, v1::TaskStatus& status, parking_status::Cause cause) {
  const bool is_new = !is_parked_for(status, cause);
  parking_status& parking = *status.mutable_journal()->mutable_parking();
  if (is_new) {
    parking.Clear();
    parking.set_since_unix_ms(on.now);
    parking.set_cause(cause);
    index_parking(on, id, status);
  }
  return parking;
}

/// Does not store. Call when the cause is gone, or the function has ended.
inline void end_parking(context& on, task_id id, v1::TaskStatus& status) {
  if (!status.journal().has_parking()) return;
  on.tables.erase(table::parked, key{}.u64(id.value));
  status.mutable_journal()->clear_parking();
}

/// Does not store. The function has got past any bug that it had met. A failing step keeps it parked.
inline void end_bug_parking(context& on, task_id id, v1::TaskStatus& status) {
  if (is_parked_for(status, parking_status::CAUSE_UNSPECIFIED)) end_parking(on, id, status);
}

}  // namespace hive::core
