// The rows that idempotency keys and unique keys leave behind.
#include <cstdint>
#include <string>
#include <string_view>

#include "core/checker/check_run.hpp"
#include "core/records/key_holder_rows.hpp"

namespace hive::core::views {
namespace {

void check_merged_keys(const check_run& run) {
  run.for_each_row(table::merged_key, [&](std::string_view at, std::string_view idempotency_key) {
    const std::string name = check_run::row_name(table::merged_key, at);
    const std::uint64_t task = read_u64(at, 0);
    const auto status = read_status(run.tables, task);
    const auto row = run.tables.get(table::idempotency, task_idempotency_key(idempotency_key));
    run.expect(status && status->has_merged_keys() && row && read_u64(*row, 0) == task, name,
               "is a merged idempotency key that does not lead to its task");
    run.expect(!run.has(table::merged_key, key{}.u64(task).u64(read_u64(at, 8) + merged_keys_max)), name,
               "is older than the merged keys that a task keeps");
  });
}

void check_idempotency_keys(const check_run& run) {
  std::uint64_t merged = 0;
  run.for_each_row(table::idempotency, [&](std::string_view at, std::string_view value) {
    const auto id = read_u64(value, 0);
    const bool is_task = !at.empty() && at[0] == 't';
    const auto spec = is_task ? read_spec_without_payload(run.tables, id) : std::nullopt;
    const bool holds =
        is_task ? spec && spec->idempotency_key() == at.substr(1) : run.has(table::plan_status, key{}.u64(id));
    const bool is_merged = !holds && read_status(run.tables, id).value_or(v1::TaskStatus{}).has_merged_keys();
    if (is_merged) ++merged;
    run.expect(holds || is_merged, "idempotency key '" + std::string{at.substr(at.empty() ? 0 : 1)} + "'",
               "does not point to the task or plan that it created");
  });
  run.expect(merged <= run.tables.size(table::merged_key), "table merged_key", "lacks a merged idempotency key");
}

void check_purged_streams(const check_run& run) {
  run.for_each_row(table::purged_stream, [&](std::string_view unique_key, std::string_view row) {
    const purged_stream purged = read_purged_stream(run.tables, unique_key);
    run.expect(row == purged.row().view() && purged.order != 0 && purged.end_offset != 0 &&
                   !run.has(table::task_status, key{}.u64(purged.task)),
               check_run::row_name(table::purged_stream, unique_key), "is not the end of a purged stream");
  });
  run.expect(run.purged_stream_timers == run.tables.size(table::purged_stream), "table purged_stream",
             "does not have one timer for each row");
}

}  // namespace

void check_key_rows(check_run& run) {
  check_idempotency_keys(run);
  check_merged_keys(run);
  check_purged_streams(run);
  run.for_each_row(table::newest_holder, [&](std::string_view unique_key, std::string_view task) {
    const auto spec = read_spec_without_payload(run.tables, read_u64(task, 0));
    run.expect(spec && spec->unique().key() == unique_key, check_run::row_name(table::newest_holder, unique_key),
               "names no task with this key");
  });
  run.for_each_row(table::tried_key, [&](std::string_view at, std::string_view) {
    run.expect(run.has_timer_of(timer_kind::bulk_change, read_u64(at, 0)), check_run::row_name(table::tried_key, at),
               "belongs to no dry run, and is never erased");
  });
}

}  // namespace hive::core::views
