#include "core/state/retention.hpp"

#include "core/records/retention_rows.hpp"

namespace hive::core {

void arm_retention(context& on, std::int64_t due_unix_ms, task_id id) {
  const key row = retention_group_key(due_unix_ms, id.value);
  if (const auto group = on.tables.get(table::timer, row)) {
    on.tables.put(table::timer, row, key{}.u64(retention_bits(*group) | retention_bit(id.value)));
  } else {
    on.tables.insert(table::timer, row, key{}.u64(retention_bit(id.value)));
  }
}

void disarm_retention(context& on, std::int64_t due_unix_ms, task_id id) {
  const auto row = find_retention_row(on.tables, due_unix_ms, id.value);
  if (!row) return;
  if (row->other_bits == 0) {
    on.tables.erase(table::timer, row->at);
  } else {
    on.tables.put(table::timer, row->at, key{}.u64(row->other_bits));
  }
}

}  // namespace hive::core
