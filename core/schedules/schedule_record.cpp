#include "core/schedules/schedule_record.hpp"

#include <utility>

#include "core/journal/journal_rows.hpp"
#include "core/records/schedule_runs.hpp"
#include "core/schedules/schedules.hpp"

namespace hive::core {
namespace {

constexpr int recent_max = 10;

}  // namespace

std::optional<v1::Schedule> load_schedule(const context& on, std::uint64_t id) {
  std::optional<v1::Schedule> schedule{std::in_place};
  if (!read_message(on.tables, table::schedule, key{}.u64(id), *schedule)) schedule.reset();
  return schedule;
}

std::optional<v1::Schedule> find_schedule(const context& on, std::string_view name) {
  const auto id = name.empty() ? std::nullopt : on.tables.get(table::schedule_name, key{}.bytes(name));
  return id ? load_schedule(on, read_u64(*id, 0)) : std::nullopt;
}

void store_schedule(context& on, const v1::Schedule& schedule) {
  put_message(on, table::schedule, key{}.u64(schedule.id()), schedule);
}

void set_next(context& on, v1::Schedule& schedule, std::int64_t fire_unix_ms, std::int64_t start_unix_ms) {
  on.state.next_schedule.reset();
  v1::ScheduleStatus& status = *schedule.mutable_status();
  if (status.next_fire_unix_ms() != 0)
    on.tables.erase(table::schedule_due, key{}.time(status.next_start_unix_ms()).u64(schedule.id()));
  status.set_next_fire_unix_ms(fire_unix_ms);
  status.set_next_start_unix_ms(fire_unix_ms == 0 ? 0 : start_unix_ms);
  if (fire_unix_ms != 0) on.tables.put(table::schedule_due, key{}.time(start_unix_ms).u64(schedule.id()), {});
}

task_id first_run(const context& on, std::uint64_t schedule) {
  return find_run(on.tables, schedule, /*is_waiting=*/false);
}

v1::ScheduleEvent& begin_event(v1::Event& event, event_name name, const v1::Schedule& schedule) {
  v1::ScheduleEvent& body = *event.mutable_schedule();
  body.set_name(std::string{event_text(name)});
  body.set_schedule_id(schedule.id());
  body.set_schedule_name(schedule.spec().name());
  return body;
}

void emit_schedule(context& on, event_name name, const v1::Schedule& schedule, const stored_text& message) {
  v1::Event event;
  set_message(begin_event(event, name, schedule), message);
  emit(on, std::move(event));
}

void remember(v1::Schedule& schedule, v1::ScheduleFiring&& firing) {
  auto& recent = *schedule.mutable_status()->mutable_recent();
  const bool goes_on = firing.skipped() != 0 && !recent.empty() && recent.rbegin()->skipped() != 0 &&
                       message_of(*recent.rbegin()) == message_of(firing);
  if (goes_on) return recent.rbegin()->set_skipped(recent.rbegin()->skipped() + firing.skipped());
  *recent.Add() = std::move(firing);
  if (recent.size() > recent_max) recent.DeleteSubrange(0, recent.size() - recent_max);
}

void skip_times(context& on, v1::Schedule& schedule, v1::ScheduleFiring first, std::uint64_t count,
                const stored_text& why) {
  v1::Event event;
  v1::ScheduleEvent& body = begin_event(event, event_name::schedule_skipped, schedule);
  body.set_fire_unix_ms(first.fire_unix_ms());
  body.set_skipped(count);
  set_message(body, why);
  emit(on, std::move(event));
  schedule.mutable_status()->set_skipped(schedule.status().skipped() + count);
  first.set_skipped(count);
  set_message(first, why);
  remember(schedule, std::move(first));
}

void drop_waiting(context& on, v1::Schedule& schedule, const stored_text& why) {
  const auto waiting = std::move(*schedule.mutable_status()->mutable_waiting());
  schedule.mutable_status()->clear_waiting();
  if (waiting.empty()) return;
  skip_times(on, schedule, waiting.Get(0), static_cast<std::uint64_t>(waiting.size()), why);
}

}  // namespace hive::core
