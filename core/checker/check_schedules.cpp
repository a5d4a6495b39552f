#include "core/checker/check_run.hpp"

namespace hive::core::views {
namespace {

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
  if (status.waiting().empty()) return;
  bool is_running = false;
  run.tables.scan(table::schedule_run, key{}.u64(id), [&](std::string_view at, std::string_view) {
    is_running = read_u64(at, 0) == id;
    return false;
  });
  run.expect(is_running || run.has_timer_of(timer_kind::schedule_start, id), subject,
             "has a waiting run, but no active run or timer to start it");
}

}  // namespace

void check_schedules(check_run& run) {
  run.for_each<v1::Schedule>(table::schedule, [&](std::string_view at, const v1::Schedule& schedule) {
    ++run.counted["c"];
    check_schedule(run, read_u64(at, 0), schedule);
  });
  run.for_each<v1::ScheduledWork>(table::schedule_work, [&](std::string_view at, const v1::ScheduledWork& work) {
    run.expect(run.has(table::schedule, at), check_run::row_name(table::schedule_work, at), "has no schedule");
    run.expect(work.has_task() != work.has_create_plan(), check_run::row_name(table::schedule_work, at),
               "is neither a task nor a plan");
  });
  run.tables.scan(table::schedule_name, "", [&](std::string_view name, std::string_view id) {
    const auto schedule = read_record<v1::Schedule>(run.tables, table::schedule, id);
    run.expect(schedule && schedule->spec().name() == name, "schedule name '" + std::string{name} + "'",
               "points to no schedule of that name");
    return !run.is_full();
  });
  run.tables.scan(table::schedule_due, "", [&](std::string_view at, std::string_view) {
    const auto schedule = read_record<v1::Schedule>(run.tables, table::schedule, at.substr(8));
    const bool holds = schedule && schedule->status().next_fire_unix_ms() != 0 &&
                       key{}.time(schedule->status().next_start_unix_ms()).u64(schedule->id()).view() == at;
    run.expect(holds, check_run::row_name(table::schedule_due, at), "is not the next run time of any schedule");
    return !run.is_full();
  });
}

}  // namespace hive::core::views
