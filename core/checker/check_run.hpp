#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "core/checker/timed_tasks.hpp"
#include "core/records/record_reader.hpp"

/// Internal to core/checker/check*.cpp: one run of the invariant checker.
namespace hive::core::views {

constexpr int violations_max = 100;

struct check_run {
  const table_reader& tables;
  v1::CheckResponse& response;
  std::int64_t applied_time = 0;

  // What is counted, to be compared with table::counter.
  std::map<std::string, std::int64_t, std::less<>> counted = {};
  // Timers of kinds whose due time does not follow from a record: (kind, id) -> value of the last one.
  std::map<std::pair<timer_kind, std::uint64_t>, std::string> timers = {};
  // Every finished task can have these, so they are not in `timers`.
  timed_tasks retention_timers{tables, timer_kind::retention};
  timed_tasks queue_timers{tables, timer_kind::queue_timeout};
  timed_tasks journal_due_timers{tables, timer_kind::journal_due};
  timed_tasks journal_purge_timers{tables, timer_kind::journal_purge};
  // Of limits: when it fires, and the row of table::limit_key that it looks at.
  std::set<std::pair<std::int64_t, std::string>> key_timers = {};
  std::uint64_t purged_stream_timers = 0;  // those whose row exists
  // The keys of the timers in table::timer_backlog, without their lanes.
  std::set<std::string, std::less<>> backlog = {};
  // Tasks that have a row in table::family_throttled.
  std::set<std::uint64_t> throttled = {};
  // Plans that are staged or being dropped: their steps are not counted yet.
  std::set<std::uint64_t> staged_plans = {};

  [[nodiscard]] bool is_full() const { return response.violations_size() >= violations_max; }
  void violate(std::string text) const {
    if (!is_full()) response.add_violations(std::move(text));
  }
  void expect(bool holds, const std::string& subject, const char* what) const {
    if (!holds) violate(subject + ": " + what);
  }
  [[nodiscard]] bool has(table where, std::string_view at) const { return tables.get(where, at).has_value(); }
  [[nodiscard]] bool has_timer(std::int64_t due, timer_kind kind, std::uint64_t id) const {
    const key row = timer_key(due, kind, id);
    return has(table::timer, row) || backlog.contains(row.view());
  }
  [[nodiscard]] bool has_timer_of(timer_kind kind, std::uint64_t id) const { return timers.count({kind, id}) != 0; }

  /// Calls `visit(key, value)` for every row, until there are too many violations.
  template <class Visitor>
  void for_each_row(table where, const Visitor& visit) const {
    tables.scan(where, "", [&](std::string_view at, std::string_view value) {
      visit(at, value);
      return !is_full();
    });
  }
  /// The same for rows whose value is a Record; a value that cannot be parsed is a violation.
  template <class Record, class Visitor>
  void for_each(table where, const Visitor& visit) const {
    for_each_row(where, [&](std::string_view at, std::string_view value) {
      Record record;
      if (!record.ParseFromArray(value.data(), static_cast<int>(value.size())))
        return violate(row_name(where, at) + ": cannot be parsed");
      visit(at, record);
    });
  }
  /// "table task_status, key 0001000000000001".
  static std::string row_name(table where, std::string_view at);
};

void collect_timers(check_run& run);
void collect_throttled(check_run& run);
void check_families(check_run& run);
void check_tasks(check_run& run);
void check_task_rows(check_run& run);
void check_key_rows(check_run& run);
void check_plans(check_run& run);
void check_sub_plans(check_run& run);
void check_arrays(check_run& run);
void check_journals(check_run& run);
void check_limits(check_run& run);
void check_workers(check_run& run);
void check_tokens(check_run& run);
void check_calls(check_run& run);
void check_files(check_run& run);
void check_schedules(check_run& run);
void check_definitions(check_run& run);
void check_events_and_meta(check_run& run);
void check_counters(check_run& run);

}  // namespace hive::core::views
