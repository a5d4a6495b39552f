#include "core/checker/check_run.hpp"
#include "core/records/schedule_runs.hpp"

namespace hive::core::views {
namespace {

bool will_start_next(const check_run& run, std::uint64_t schedule) {
  return find_run(run.tables, schedule, /*is_waiting=*/false).is_set() ||
         run.has_timer_of(timer_kind::schedule_start, schedule);
}

void check_schedule(check_run& run, std::uint64_t id, const v1::Schedule& schedule) {
  const std::string subject = "schedule '" + schedule.spec().name() + "'";
  const v1::ScheduleStatus& status = schedule.status();
  run.expect(schedule.id() == id, subject, "its record has a different id");
  const auto named = run.tables.get(table::schedule_name, schedule.spec().name());
  run.expect(named && read_u64(*named, 0) == id, subject, "the name index does not point to it");
  run.expect(run.has(table::schedule_work, key{}.u64(id)), subject, "its task or plan is missing");
  const std::int64_t next = status.next_fire_unix_ms();
  run.expect(next == 0 || run.has(table::schedule_due, key{}.time(status.next_start_unix_ms()).u64(id)), subject,
             "has a next run time that is missing in table schedule_due");
  run.expect(next == 0 || !status.is_paused(), subject, "is paused, but has a next run time");
  run.expect(status.waiting().empty() || will_start_next(run, id), subject,
             "has a waiting run, but no active run or timer to start it");
}

/// Backfilled runs outlive their schedule, so they are checked by their rows.
void check_backfilled_runs(check_run& run) {
  std::uint64_t checked_schedule = 0;
  run.for_each_row(table::schedule_run, [&](std::string_view at, std::string_view value) {
    const auto status = read_status(run.tables, read_u64(at, 8));
    if (!status) return;  // check_tasks reports it
    const std::string subject = check_run::row_name(table::schedule_run, at);
    const bool is_waiting = value == waiting_run_mark;
    run.expect(is_waiting ? status->state() == v1::TASK_STATE_BLOCKED : status->reason() != v1::REASON_BACKFILL,
               subject, "disagrees with its task on whether that waits for its turn");
    if (is_waiting && checked_schedule != read_u64(at, 0)) {
      checked_schedule = read_u64(at, 0);
      run.expect(will_start_next(run, checked_schedule), subject,
                 "waits for its turn, but there is no active run or timer to start it");
    }
  });
}

}  // namespace

void check_schedules(check_run& run) {
  check_backfilled_runs(run);
  run.for_each<v1::Schedule>(table::schedule, [&](std::string_view at, const v1::Schedule& schedule) {
    ++run.counted["c"];
    check_schedule(run, read_u64(at, 0), schedule);
  });
  run.for_each<v1::ScheduledWork>(table::schedule_work, [&](std::string_view at, const v1::ScheduledWork& work) {
    run.expect(run.has(table::schedule, at), check_run::row_name(table::schedule_work, at), "has no schedule");
    run.expect(work.has_task() != work.has_create_plan(), check_run::row_name(table::schedule_work, at),
               "is neither a task nor a plan");
  });
  run.for_each_row(table::schedule_name, [&](std::string_view name, std::string_view id) {
    const auto schedule = read_record<v1::Schedule>(run.tables, table::schedule, id);
    run.expect(schedule && schedule->spec().name() == name, "schedule name '" + std::string{name} + "'",
               "points to no schedule of that name");
  });
  run.for_each_row(table::schedule_due, [&](std::string_view at, std::string_view) {
    const auto schedule = read_record<v1::Schedule>(run.tables, table::schedule, at.substr(8));
    const bool holds = schedule && schedule->status().next_fire_unix_ms() != 0 &&
                       key{}.time(schedule->status().next_start_unix_ms()).u64(schedule->id()).view() == at;
    run.expect(holds, check_run::row_name(table::schedule_due, at), "is not the next run time of any schedule");
  });
}

}  // namespace hive::core::views
