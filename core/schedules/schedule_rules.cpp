#include <algorithm>
#include <string>
#include <utility>

#include "base/task_scope.hpp"
#include "core/listing/scope_view.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/schedules/backfill.hpp"
#include "core/schedules/schedule_record.hpp"
#include "core/schedules/schedule_work.hpp"
#include "core/schedules/scheduled_call.hpp"
#include "core/schedules/schedules.hpp"
#include "core/state/apply_sets.hpp"
#include "core/validation/schedule_check.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t schedules_max = 100'000;
constexpr std::string_view schedules_counter = "c";

v1::Outcome accept(const v1::Schedule& schedule, bool is_replay = false) {
  v1::Outcome outcome;
  outcome.set_is_replay(is_replay);
  *outcome.mutable_schedule() = schedule;
  return outcome;
}

v1::Outcome no_such_schedule(std::string_view name) {
  return refuse(errc::not_found, "there is no schedule " + in_quotes(name), "name");
}

std::optional<error> check_set(const context& on, const v1::SetSchedule& command) {
  if (auto checked = check_schedule(command.spec(), on.state.limits); !checked) {
    return error{checked.failure().code, checked.failure().message, "spec." + checked.failure().field};
  }
  if (command.spec().has_plan() != (command.plan().steps_size() > 0))
    return invalid("plan", "must have steps if and only if the schedule runs a plan");
  if (const v1::DefinitionCall& call = command.spec().definition(); command.spec().has_definition()) {
    const auto stored = read_definition(on.tables, call.name(), call.version());
    if (!stored) return within("spec.definition.", stored.failure());
  }
  if (command.next_fire_unix_ms() < 0 || command.next_start_unix_ms() < command.next_fire_unix_ms())
    return invalid("next_start_unix_ms", "is before next_fire_unix_ms");
  return std::nullopt;
}

/// The scope of the schedule's runs from now on; null: none. A caller with more rights may only have changed the
/// times, so the stored scope stays as long as the work fits into it.
const v1::TaskScope* next_scope(const context& on, const v1::SetSchedule& command,
                                const std::optional<v1::Schedule>& known) {
  if (!known || !known->status().has_scope()) return on.scope;
  if (on.scope != nullptr && !includes(*on.scope, known->status().scope())) return on.scope;
  return check_schedule_scope(on.tables, known->status().scope(), command) ? on.scope : &known->status().scope();
}

bool has_same_scope(const v1::Schedule& known, const v1::TaskScope* scope) {
  return known.status().has_scope() == (scope != nullptr) &&
         (scope == nullptr || known.status().scope().SerializeAsString() == scope->SerializeAsString());
}

void index_by_definition(context& on, const v1::Schedule& schedule) {
  if (!schedule.spec().has_definition()) return;
  const v1::DefinitionCall& call = schedule.spec().definition();
  on.tables.put(table::definition_schedule, definition_user_key(call.name(), schedule.id()), key{}.u32(call.version()));
}

void unindex_by_definition(context& on, const v1::Schedule& schedule) {
  if (!schedule.spec().has_definition()) return;
  on.tables.erase(table::definition_schedule, definition_user_key(schedule.spec().definition().name(), schedule.id()));
}

bool has_fired_enough(const v1::Schedule& schedule) {
  return schedule.spec().max_firings() != 0 && schedule.status().firings() >= schedule.spec().max_firings();
}

/// The next time that a command brought; none while it is paused, or after the last firing.
void take_next(context& on, v1::Schedule& schedule, std::int64_t fire_unix_ms, std::int64_t start_unix_ms) {
  const bool is_none = schedule.status().is_paused() || has_fired_enough(schedule);
  set_next(on, schedule, is_none ? 0 : fire_unix_ms, start_unix_ms);
}

bool has_same_times(const v1::ScheduleSpec& one, const v1::ScheduleSpec& other) {
  return one.every_ms() == other.every_ms() && one.offset_ms() == other.offset_ms() &&
         one.time_zone() == other.time_zone() &&
         std::equal(one.cron().begin(), one.cron().end(), other.cron().begin(), other.cron().end());
}

/// Whether the next time has come and has not fired yet, most often because it waits for its jitter.
bool has_due_time(const context& on, const v1::Schedule& schedule) {
  const std::int64_t next = schedule.status().next_fire_unix_ms();
  return next != 0 && next <= on.now;
}

/// Reports that time as skipped, if there is one. Call before it is dropped. Does not store.
void skip_due_time(context& on, v1::Schedule& schedule, const stored_text& why) {
  if (!has_due_time(on, schedule)) return;
  v1::ScheduleFiring due;
  due.set_fire_unix_ms(schedule.status().next_fire_unix_ms());
  skip_times(on, schedule, std::move(due), 1, why);
}

/// Sets the next time of an updated schedule. The command's time is the first after the request, so it would pass over
/// a time that is due. It may also have fired while the request was under way.
void update_next(context& on, v1::Schedule& schedule, const v1::ScheduleSpec& before, const v1::SetSchedule& command) {
  const v1::ScheduleSpec& spec = schedule.spec();
  const std::int64_t next = schedule.status().next_fire_unix_ms();
  const bool is_outdated = next != 0 && command.next_fire_unix_ms() != 0 && command.next_fire_unix_ms() <= on.now;
  const bool is_still_wanted = has_same_times(before, spec) && !has_fired_enough(schedule) &&
                               (spec.end_unix_ms() == 0 || next <= spec.end_unix_ms());
  if (is_still_wanted && (is_outdated || has_due_time(on, schedule))) {
    return set_next(on, schedule, next,
                    std::min(schedule.status().next_start_unix_ms(), due_after(next, spec.jitter_ms())));
  }
  skip_due_time(on, schedule, hive_text("the schedule's times were changed before this run started", "changed"));
  take_next(on, schedule, command.next_fire_unix_ms(), command.next_start_unix_ms());
}

/// Whether the command pauses or resumes the schedule, or replaces its pause.
bool changes_pause(const v1::PauseSchedule& command, const v1::ScheduleStatus& status, std::string_view why) {
  if (!status.is_paused()) return command.is_paused();
  if (command.is_automatic()) return !command.is_paused() && status.is_paused_automatically();
  if (!command.is_paused() || status.is_paused_automatically()) return true;
  return !why.empty() && why != status.pause_text();
}

}  // namespace

v1::Outcome apply_set_schedule(context& on, const v1::SetSchedule& command) {
  if (const auto wrong = check_set(on, command)) return refuse(*wrong);
  if (const auto denied = on.scope != nullptr ? check_schedule_scope(on.tables, *on.scope, command) : std::nullopt)
    return refuse(*denied);
  const std::string& name = command.spec().name();
  const auto known = find_schedule(on, name);
  const v1::TaskScope* const scope = next_scope(on, command, known);
  if (!known && !command.expected_revision().empty()) return no_such_schedule(name);
  if (known) {
    if (is_same_schedule(on, *known, command) && (command.is_new() || has_same_scope(*known, scope)))
      return accept(*known, true);
    if (command.is_new())
      return refuse(errc::already_exists, "the schedule " + in_quotes(name) + " already exists", "spec.name");
    if (!command.expected_revision().empty() && command.expected_revision() != known->revision())
      return refuse(errc::failed_precondition,
                    "the schedule has changed since you read it; its revision is now " + known->revision(),
                    "expected_revision");
  } else if (on.state.counters.value(schedules_counter) >= schedules_max) {
    return refuse(errc::failed_precondition,
                  "there are " + std::to_string(schedules_max) + " schedules already: delete unused ones first");
  }
  schedule_content content = content_of(on, command);
  if (const auto refusal = find_schedule_refusal(on.tables, content.work, on.state.limits)) return refuse(*refusal);
  v1::Schedule schedule = known ? *known : v1::Schedule{};
  content.spec.set_apply_set(next_apply_set(content.spec, schedule.spec()));
  *schedule.mutable_spec() = std::move(content.spec);
  if (scope != nullptr) {
    *schedule.mutable_status()->mutable_scope() = *scope;
  } else {
    schedule.mutable_status()->clear_scope();
  }
  const std::uint64_t event = on.state.meta.next_event;  // of this change: no other one has it
  schedule.set_revision(std::to_string(event));
  if (known && !has_same_route(known->spec().task(), schedule.spec().task()))
    schedule.mutable_status()->set_routed_seq(event);
  if (!known) {
    // After a restore, event numbers can have more bits than an id's sequence.
    schedule.set_id(make_id(on.state.shard, event % (1ULL << id_sequence_bits)));
    schedule.mutable_status()->set_created_unix_ms(on.now);
    schedule.mutable_status()->set_created_by(std::string{on.by});
    on.tables.put(table::schedule_name, key{}.bytes(name), key{}.u64(schedule.id()));
    on.state.counters.add(schedules_counter, 1);
  }
  on.tables.put(table::schedule_work, key{}.u64(schedule.id()), content.work.SerializeAsString());
  if (known) unindex_by_definition(on, *known);
  index_by_definition(on, schedule);
  emit_schedule(on, known ? event_name::schedule_changed : event_name::schedule_created, schedule);
  update_next(on, schedule, known ? known->spec() : schedule.spec(), command);
  move_waiting_runs(on, schedule);
  // The new overlap policy may let backfilled runs start.
  if (first_waiting_run(on, schedule.id()).is_set()) arm_timer(on, on.now, timer_kind::schedule_start, schedule.id());
  store_schedule(on, schedule);
  return accept(schedule);
}

v1::Outcome apply_delete_schedule(context& on, const v1::DeleteSchedule& command) {
  auto schedule = find_schedule(on, command.name());
  if (!schedule) return no_such_schedule(command.name());
  const stored_text deleted = hive_text("the schedule was deleted", "deleted");
  drop_waiting(on, *schedule, deleted);
  skip_due_time(on, *schedule, deleted);
  set_next(on, *schedule, 0, 0);
  on.tables.erase(table::schedule, key{}.u64(schedule->id()));
  on.tables.erase(table::schedule_work, key{}.u64(schedule->id()));
  on.tables.erase(table::schedule_name, key{}.bytes(command.name()));
  unindex_by_definition(on, *schedule);
  on.state.counters.add(schedules_counter, -1);
  emit_schedule(on, event_name::schedule_deleted, *schedule);
  return accept(*schedule);
}

v1::Outcome apply_pause_schedule(context& on, const v1::PauseSchedule& command) {
  auto schedule = find_schedule(on, command.name());
  if (!schedule) return no_such_schedule(command.name());
  if (command.next_fire_unix_ms() < 0 || command.next_start_unix_ms() < command.next_fire_unix_ms())
    return refuse(invalid("next_start_unix_ms", "is before next_fire_unix_ms"));
  v1::ScheduleStatus& status = *schedule->mutable_status();
  const std::string_view why = cut_text(command.message(), on.state.limits.reason_text_bytes_max);
  if (!changes_pause(command, status, why)) return accept(*schedule, true);
  if (!command.is_paused()) {
    const auto work = views::read_record<v1::ScheduledWork>(on.tables, table::schedule_work, key{}.u64(schedule->id()));
    if (const auto refusal = work ? find_schedule_refusal(on.tables, *work, on.state.limits) : std::nullopt)
      return refuse(*refusal);
  }
  const bool is_repeat = status.is_paused() == command.is_paused();
  status.set_is_paused_automatically(command.is_paused() && command.is_automatic());
  status.set_is_paused(command.is_paused());
  status.set_pause_text(command.is_paused() ? std::string{why} : "");
  status.set_paused_by(command.is_paused() ? std::string{on.by} : "");
  emit_schedule(on, command.is_paused() ? event_name::schedule_paused : event_name::schedule_resumed, *schedule,
                user_text(why));
  if (command.is_paused() && !is_repeat) {
    const stored_text paused = hive_text("the schedule was paused", "paused");
    drop_waiting(on, *schedule, paused);
    skip_due_time(on, *schedule, paused);
  }
  if (!is_repeat) take_next(on, *schedule, command.next_fire_unix_ms(), command.next_start_unix_ms());
  store_schedule(on, *schedule);
  return accept(*schedule);
}

}  // namespace hive::core
