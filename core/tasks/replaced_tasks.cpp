#include "core/tasks/replaced_tasks.hpp"

#include <string>

#include "core/records/key_holder_rows.hpp"
#include "core/tasks/asked_tasks.hpp"

namespace hive::core {
namespace {

key replaced_task_row(task_id id) { return row_of_task(key_term_part::replaced, id.value); }

task_id read_task_of_key(const context& on, const std::string& row) {
  return task_id{read_u64(on.tables.get(table::last_holder, row).value_or(""), 0)};
}

}  // namespace

void mark_replaced(context& on, task_id id) {
  if (!on.has(feature::replaced_tasks)) return;
  on.tables.put(table::last_holder, replaced_task_row(id), {});
  check_asks_later(on, id);  // it no longer keeps its first signals
}

void replace_previous_task(context& on, task_id id, const v1::Unique& unique) {
  const bool newest_wins = unique.on_conflict() == v1::Unique::REPLACE || unique.on_conflict() == v1::Unique::RESTART;
  if (!newest_wins || !on.has(feature::replaced_tasks)) return;
  const std::string newest = row_of_unique_key(key_term_part::newest, unique.key());
  if (const task_id previous = read_task_of_key(on, newest); previous.is_set()) mark_replaced(on, previous);
  on.tables.put(table::last_holder, newest, key{}.u64(id.value));
}

bool is_replaced_task(const context& on, task_id id) {
  return on.tables.get(table::last_holder, replaced_task_row(id)).has_value();
}

void erase_replacement_rows(context& on, task_id id, const v1::TaskStatus& status) {
  const bool has_key = status.unique_while() != v1::Unique::WHILE_UNSPECIFIED;
  if (!on.has(feature::replaced_tasks) || (!has_key && status.schedule_id() == 0)) return;
  if (is_replaced_task(on, id)) on.tables.erase(table::last_holder, replaced_task_row(id));
  if (!has_key) return;
  const v1::Unique unique = require_spec_without_payload(on, id).unique();
  for (const key_term_part part : {key_term_part::newest, key_term_part::tried}) {
    const std::string row = row_of_unique_key(part, unique.key());
    if (read_task_of_key(on, row) == id) on.tables.erase(table::last_holder, row);
  }
}

}  // namespace hive::core
