#include "core/explain/explain_failed_rules.hpp"

#include <string>

#include "core/records/failed_timers.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core::views {
namespace {

constexpr int failed_timers_read_max = 1'000;
constexpr int enclosing_tasks_max = 256;  // more than sub-plans can nest; damaged rows could form a cycle

/// Whether `inner` is `outer`, or one of its items, steps or sub-plans at any depth.
bool is_within(const table_reader& tables, task_id inner, task_id outer) {
  for (int depth = 0; depth < enclosing_tasks_max && inner.is_set(); ++depth) {
    if (inner == outer) return true;
    const auto status = read_status(tables, inner.value);
    inner = status && status->is_sub_plan() ? task_id{status->parent().task_id()} : container_of(tables, inner);
  }
  return false;
}

}  // namespace

void explain_failed_rules(const table_reader& tables, task_id id, v1::ExplainTaskResponse& answer) {
  if (is_final_state(answer.state())) return;
  task_id stuck;
  bool has_shared = false;
  int read = 0;
  tables.scan(table::failed_timer, {}, [&](std::string_view row, std::string_view value) {
    has_shared = has_shared || is_shared_timer(row);
    const task_id owner = owner_of_timer(tables, row, value);
    if (is_unfinished(tables, owner) && (is_within(tables, owner, id) || owner == container_of(tables, id)))
      stuck = owner;
    return !stuck.is_set() && ++read < failed_timers_read_max;
  });
  if (stuck.is_set()) {
    answer.add_details(answer.summary());
    answer.set_summary("Cannot finish: hive hit an internal error and set aside a timer of " +
                       (stuck == id ? std::string{"this task"} : to_string(stuck)) + ".");
  } else if (has_shared) {
    answer.add_details("hive hit an internal error and set aside a timer that this task may be waiting for.");
  } else {
    return;
  }
  answer.add_details("Cancel the task if it does not end by itself.");
}

}  // namespace hive::core::views
