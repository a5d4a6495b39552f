#include "core/tasks/replaced_tasks.hpp"

#include <string>

#include "core/tasks/asked_tasks.hpp"

namespace hive::core {
namespace {

task_id read_newest_holder(const context& on, const std::string& unique_key) {
  return task_id{read_u64(on.tables.get(table::newest_holder, unique_key).value_or(""), 0)};
}

}  // namespace

void mark_replaced(context& on, task_id id) {
  on.tables.put(table::replaced, key{}.u64(id.value), {});
  check_asks_later(on, id);  // it no longer keeps its first signals
}

void replace_previous_task(context& on, task_id id, const v1::Unique& unique) {
  const bool newest_wins = unique.on_conflict() == v1::Unique::REPLACE || unique.on_conflict() == v1::Unique::RESTART;
  const bool is_serial = unique.is_serial();
  if (!(newest_wins || is_serial)) return;
  if (const task_id previous = read_newest_holder(on, unique.key()); previous.is_set()) mark_replaced(on, previous);
  on.tables.put(table::newest_holder, unique.key(), key{}.u64(id.value));
}

bool is_replaced_task(const context& on, task_id id) {
  return on.tables.get(table::replaced, key{}.u64(id.value)).has_value();
}

void erase_replacement_rows(context& on, task_id id, const v1::TaskStatus& status) {
  const bool has_key = status.unique_while() != v1::Unique::WHILE_UNSPECIFIED;
  if (!has_key && status.schedule_id() == 0) return;
  if (is_replaced_task(on, id)) on.tables.erase(table::replaced, key{}.u64(id.value));
  if (!has_key) return;
  const v1::Unique unique = require_spec_without_payload(on, id).unique();
  if (read_newest_holder(on, unique.key()) == id) on.tables.erase(table::newest_holder, unique.key());
}

}  // namespace hive::core
