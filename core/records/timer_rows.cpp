#include "core/records/timer_rows.hpp"

namespace hive::core {

void scan_timers(const table_reader& tables, const scan_visitor& visit) {
  bool wants_more = true;
  tables.scan(table::timer_backlog, {}, [&](std::string_view row, std::string_view value) {
    if (row.size() != timer_lane_bytes + timer_row_bytes) return true;  // a cursor
    wants_more = visit(row.substr(timer_lane_bytes), value);
    return wants_more;
  });
  if (wants_more) tables.scan(table::timer, {}, visit);
}

std::optional<std::int64_t> next_timer_due(const table_reader& tables) {
  std::optional<std::int64_t> due;
  scan_timers(tables, [&due](std::string_view row, std::string_view) {
    due = due_of_timer(row);
    return false;
  });
  return due;
}

}  // namespace hive::core
