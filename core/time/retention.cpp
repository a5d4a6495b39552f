#include "core/time/retention.hpp"

namespace hive::core {

void disarm_retention(context& on, std::int64_t due_unix_ms, task_id id) {
  on.tables.erase(table::timer, timer_key(due_unix_ms, timer_kind::retention, id.value));
}

}  // namespace hive::core
