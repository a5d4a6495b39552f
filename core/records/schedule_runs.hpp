#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/ids.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// The rows of table::schedule_run: the unfinished runs of each schedule.
namespace hive::core {

/// A backfill is refused if more runs than this would wait for their turn.
inline constexpr std::uint32_t backfill_waiting_max = 10'000;

/// The value of the row of a backfilled run that waits for its turn. An active run has an empty value.
inline constexpr std::string_view waiting_run_mark = "w";

inline key run_key(std::uint64_t schedule, task_id run) { return key{}.u64(schedule).u64(run.value); }

/// Visits the runs of a schedule, oldest first, until `visit` returns false.
inline void scan_runs(const table_reader& tables, std::uint64_t schedule,
                      const std::function<bool(task_id run, bool is_waiting)>& visit) {
  tables.scan(table::schedule_run, key{}.u64(schedule), [&](std::string_view at, std::string_view value) {
    return read_u64(at, 0) == schedule && visit(task_id{read_u64(at, 8)}, value == waiting_run_mark);
  });
}

/// The oldest run that waits for its turn, or the oldest that does not; not set if there is none.
inline task_id find_run(const table_reader& tables, std::uint64_t schedule, bool is_waiting) {
  task_id found;
  scan_runs(tables, schedule, [&](task_id run, bool waits) {
    if (waits == is_waiting) found = run;
    return !found.is_set();
  });
  return found;
}

}  // namespace hive::core
