#include "core/schedules/scheduled_call.hpp"

#include "core/cron/calendar.hpp"
#include "core/definitions/refusals.hpp"
#include "core/plan_validation/definition_check.hpp"
#include "core/records/definition_rows.hpp"
#include "core/schedules/schedule_values.hpp"

namespace hive::core {

result<void> check_scheduled_call(const v1::ScheduleSpec& spec, const v1::StoredDefinition& stored,
                                  const core_limits& limits, std::int64_t now_unix_ms) {
  const auto times = cron::calendar::make(spec);
  if (!times) return times.failure();
  v1::ScheduledTime time;
  time.set_schedule(spec.name());
  time.set_fire_unix_ms(times->next(now_unix_ms).value_or(now_unix_ms));
  time.set_fire_time(times->zone().text_of(time.fire_unix_ms()));
  expr::budget cost;
  const auto call = fill_scheduled_call(spec.definition(), time, cost);
  if (!call) return call.failure();
  if (auto usable = check_usable(stored); !usable) return usable;
  const auto arguments = resolve_call(stored, *call, limits);
  return arguments ? result<void>{} : arguments.failure();
}

std::optional<error> find_schedule_refusal(const table_reader& tables, const v1::ScheduledWork& work,
                                           const core_limits& limits) {
  std::optional<error> refusal;
  if (work.has_definition()) {
    v1::ScheduledTime any_time;
    any_time.set_fire_time("1970-01-01T00:00:00Z");
    expr::budget cost;
    const auto call = fill_scheduled_call(work.definition(), any_time, cost);
    refusal = find_refusal(tables, call ? *call : work.definition(), limits);
  } else {
    refusal = find_refusal(tables, work.create_plan().begin(), limits);
  }
  if (!refusal) return std::nullopt;
  return error{errc::failed_precondition, "the schedule would skip every run, because " + refusal->message, {}};
}

}  // namespace hive::core
