#include <string>
#include <utility>
#include <vector>

#include "base/trace_context.hpp"
#include "core/definitions/definitions.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/listing/scope_view.hpp"
#include "core/queries/scoped_files.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/schedule_runs.hpp"
#include "core/requests/plan_create.hpp"
#include "core/requests/task_rules.hpp"
#include "core/runs/seeds.hpp"
#include "core/schedules/backfill.hpp"
#include "core/schedules/schedule_record.hpp"
#include "core/schedules/schedule_values.hpp"
#include "core/schedules/schedule_work.hpp"
#include "core/schedules/schedules.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/within_scope.hpp"
#include "core/tasks/replaced_tasks.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/schedule_check.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t canceled_max = 100;
constexpr std::size_t moved_runs_max = 100;

/// Each time has a trace of its own, if the schedule was made to be traced.
void begin_trace(const context& on, v1::ScheduledWork& work) {
  const auto renew = [&](v1::TaskSpec& spec) {
    if (!parse_trace_parent(spec.trace_parent())) return;
    // No two firings begin at the same task id.
    const std::string trace = derive_trace_id(on.state.meta.next_task, static_cast<std::uint64_t>(on.now));
    spec.set_trace_parent(to_trace_parent({trace, root_marker_of(trace)}));
    spec.clear_trace_state();
  };
  if (work.has_task()) return renew(*work.mutable_task());
  renew(*work.mutable_create_plan()->mutable_begin()->mutable_parent_spec());
  for (v1::PlannedStep& step : *work.mutable_create_plan()->mutable_steps()) renew(*step.mutable_task());
}

/// A template can put any reference together. With a scope, a run may have only the files that its schedule names.
result<void> check_run_files(const context& on, const tree_set& named, const google::protobuf::Message& filled) {
  if (on.scope == nullptr) return {};
  for (const std::string& tree : files_named_in(filled)) {
    if (!named.contains(tree)) return file_outside_scope(tree, {});
  }
  return {};
}

/// A run that waits for its turn neither claims nor takes its unique key yet.
v1::Outcome create_scheduled_task(context& on, v1::CreateTask& create) {
  if (!create.spec().made_for().takes_turns() || !create.spec().has_unique()) return apply_create_task(on, create);
  const v1::TaskSpec with_key = create.spec();
  create.mutable_spec()->clear_unique();
  v1::Outcome outcome = apply_create_task(on, create);
  if (is_ok(outcome.status())) replace_spec(on, task_id{outcome.id()}, with_key);
  return outcome;
}

v1::Outcome create_defined_plan(context& on, const v1::ScheduledTime& time, const v1::ScheduledWork& work,
                                expr::budget& cost) {
  const auto call = fill_scheduled_call(work.definition(), time, cost);
  if (!call) return refuse(call.failure());
  if (auto allowed = check_run_files(on, files_named_in(work.definition()), *call); !allowed)
    return refuse(allowed.failure());
  auto plan = plan_of_definition(on, *call);
  if (!plan) return refuse(plan.failure());
  const std::string& trace = work.create_plan().begin().parent_spec().trace_parent();
  plan->mutable_begin()->mutable_parent_spec()->set_trace_parent(trace);
  for (v1::PlannedStep& step : *plan->mutable_steps()) step.mutable_task()->set_trace_parent(trace);
  return apply_create_plan(on, *plan);
}

/// Makes the task or the plan, by the rules that hold for any other.
v1::Outcome make_work(context& on, const v1::ScheduledTime& time, v1::ScheduledWork&& work) {
  const tree_set named = on.scope != nullptr ? files_named_in(work) : tree_set{};
  expr::budget cost;
  v1::Outcome outcome;
  if (work.has_task()) {
    v1::CreateTask create;
    create.mutable_spec()->Swap(work.mutable_task());
    auto filled = fill_scheduled_task(*create.mutable_spec(), time, cost);
    if (filled) filled = check_run_files(on, named, create);
    *create.mutable_spec()->mutable_made_for() = time;
    outcome = filled ? create_scheduled_task(on, create) : refuse(filled.failure());
  } else if (work.has_definition()) {
    outcome = create_defined_plan(on, time, work, cost);
  } else {
    auto filled = fill_scheduled_plan(*work.mutable_create_plan(), time, cost);
    if (filled) filled = check_run_files(on, named, work.create_plan());
    outcome = filled ? apply_create_plan(on, work.create_plan()) : refuse(filled.failure());
  }
  on.work_done += cost.work_done;
  if (is_ok(outcome.status()) && outcome.is_replay())
    return refuse(errc::already_exists, to_string(task_id{outcome.id()}) + " already has the same key");
  return outcome;
}

/// The outcome is that of the task or plan; a refusal has changed nothing.
v1::Outcome start_firing(context& on, v1::Schedule& schedule, const v1::ScheduleFiring& firing, bool is_by_hand = false,
                         bool takes_turns = false) {
  const auto scope = narrow_scope(on, scope_in(schedule.status()));
  if (!scope) return refuse(scope.failure());
  const within_scope of_run{on, *scope};
  v1::ScheduledWork work = load_work(on, schedule);
  // A regular time fires again only after a restore, but a client can ask for one time twice.
  const auto time_number = static_cast<std::uint64_t>(firing.fire_unix_ms());
  const seeding seeds{on, is_by_hand ? task_seed{} : derive_seed(seed_of(work), time_number)};
  v1::ScheduledTime time;
  time.set_schedule(schedule.spec().name());
  time.set_fire_time(firing.fire_time());
  time.set_schedule_id(schedule.id());
  time.set_fire_unix_ms(firing.fire_unix_ms());
  time.set_takes_turns(takes_turns);
  begin_trace(on, work);
  const std::string_view by = on.by;
  const std::string name = "schedule " + schedule.spec().name();
  if (by.empty()) on.by = name;
  on.made_for = &time;
  v1::Outcome outcome = make_work(on, time, std::move(work));
  on.made_for = nullptr;
  on.by = by;
  return outcome;
}

void note_fired(context& on, v1::Schedule& schedule, v1::ScheduleFiring firing, std::uint64_t task,
                const stored_text& message) {
  v1::Event event;
  v1::ScheduleEvent& body = begin_event(event, event_name::schedule_fired, schedule);
  body.set_fire_unix_ms(firing.fire_unix_ms());
  body.set_task_id(task);
  set_message(body, message);
  emit(on, std::move(event));
  schedule.mutable_status()->set_last_fire_unix_ms(firing.fire_unix_ms());
  schedule.mutable_status()->set_last_task_id(task);
  firing.set_task_id(task);
  set_message(firing, message);
  remember(schedule, std::move(firing));
}

/// It has no next time any more. Does not store.
void end_schedule(context& on, v1::Schedule& schedule) {
  if (schedule.status().next_fire_unix_ms() == 0) return;
  set_next(on, schedule, 0, 0);
  emit_schedule(on, event_name::schedule_ended, schedule);
}

void skip_refused(context& on, v1::Schedule& schedule, const v1::ScheduleFiring& firing, const error& failure) {
  const stored_text why =
      failure.field.empty() ? hive_text(failure.message, to_string(failure.code)) : hive_text(failure);
  skip_times(on, schedule, firing, 1, hive_text("the task or plan was refused", "refused").followed_by(": ", why));
}

/// Starts a time of the schedule, or says why that cannot be. Does not store.
void fire_now(context& on, v1::Schedule& schedule, const v1::ScheduleFiring& firing) {
  const v1::Outcome made = start_firing(on, schedule, firing);
  if (!is_ok(made.status())) return skip_refused(on, schedule, firing, to_error(made.status()));
  schedule.mutable_status()->set_firings(schedule.status().firings() + 1);
  note_fired(on, schedule, firing, made.id(), {});
  const std::uint64_t firings_max = schedule.spec().max_firings();
  if (firings_max == 0 || schedule.status().firings() < firings_max) return;
  drop_waiting(on, schedule, hive_text("the schedule has reached max_firings", "max_firings"));
  end_schedule(on, schedule);
}

void cancel_runs(context& on, const v1::Schedule& schedule) {
  std::vector<std::uint64_t> runs;
  scan_runs(on.tables, schedule.id(), [&](task_id run, bool is_waiting) {
    if (!is_waiting) runs.push_back(run.value);
    return runs.size() < canceled_max;
  });
  const stored_text why = hive_text("the schedule " + in_quotes(schedule.spec().name()) + " has fired again");
  for (const std::uint64_t run : runs) {
    mark_replaced(on, task_id{run});
    cancel_task(on, task_id{run}, why);
  }
}

void wait_in_line(context& on, v1::Schedule& schedule, const v1::ScheduleFiring& firing, std::uint32_t waiting_max) {
  auto& waiting = *schedule.mutable_status()->mutable_waiting();
  if (static_cast<std::uint32_t>(waiting.size()) < waiting_max) {
    *waiting.Add() = firing;
  } else {
    skip_times(on, schedule, firing, 1, hive_text("too many runs are already waiting", "too_many_waiting"));
  }
}

/// A time has come: what becomes of it while an earlier one still runs, or waits itself, is the schedule's to say.
void fire_by_policy(context& on, v1::Schedule& schedule, const v1::ScheduleFiring& firing) {
  const v1::OverlapPolicy policy = effective_overlap(schedule);
  const auto is_busy = [&] { return first_run(on, schedule.id()).is_set() || !schedule.status().waiting().empty(); };
  if (policy == v1::OVERLAP_POLICY_ALLOW || !is_busy()) {
    schedule.mutable_status()->clear_regular_turns_left();  // no backfilled run delays the regular ones any more
    return fire_now(on, schedule, firing);
  }
  switch (policy) {
    case v1::OVERLAP_POLICY_QUEUE_ONE:
      return wait_in_line(on, schedule, firing, 1);
    case v1::OVERLAP_POLICY_QUEUE_ALL: {
      const std::uint32_t asked = schedule.spec().catch_up_max();
      return wait_in_line(on, schedule, firing, asked == 0 ? catch_up_max_default : asked);
    }
    case v1::OVERLAP_POLICY_CANCEL_OTHER:
      drop_waiting(on, schedule, hive_text("replaced by a later run", "replaced"));
      cancel_runs(on, schedule);
      return is_busy() ? wait_in_line(on, schedule, firing, 1) : fire_now(on, schedule, firing);
    default: {
      const task_id run = first_run(on, schedule.id());
      if (!run.is_set())
        return skip_times(on, schedule, firing, 1, hive_text("an earlier run is still waiting", "waiting"));
      return skip_times(on, schedule, firing, 1,
                        hive_text("the previous run is still active: " + to_string(run), "running=" + to_string(run)));
    }
  }
}

std::optional<error> check_fire(const v1::FireSchedule& command, const v1::Schedule& schedule) {
  if (command.due_unix_ms() == 0 || command.due_unix_ms() != schedule.status().next_fire_unix_ms())
    return error{errc::failed_precondition, "this is not the schedule's next run time", "due_unix_ms"};
  const std::int64_t next = command.next_fire_unix_ms();
  if (next != 0 && (next <= command.fire_unix_ms() || command.next_start_unix_ms() < next))
    return invalid("next_fire_unix_ms", "must be later than fire_unix_ms, and not later than next_start_unix_ms");
  if (command.fire_unix_ms() != 0 && command.fire_unix_ms() < command.due_unix_ms())
    return invalid("fire_unix_ms", "comes before due_unix_ms");
  return std::nullopt;
}

v1::Outcome fire_by_hand(context& on, v1::Schedule& schedule, const v1::ScheduleFiring& firing, bool is_backfill) {
  const bool takes_turns = is_backfill && schedule.spec().overlap() != v1::OVERLAP_POLICY_ALLOW;
  v1::Outcome made = start_firing(on, schedule, firing, /*is_by_hand=*/true, takes_turns);
  if (!is_ok(made.status())) return made;
  note_fired(on, schedule, firing, made.id(),
             is_backfill ? hive_text("backfilled", "backfill") : hive_text("triggered manually"));
  if (takes_turns) arm_timer(on, on.now, timer_kind::schedule_start, schedule.id());
  store_schedule(on, schedule);
  return made;
}

/// A task cannot change its type, so a new run for the same time takes its place. Does not store the schedule.
void replace_run(context& on, v1::Schedule& schedule, task_id id, const v1::TaskStatus& status,
                 const v1::ScheduledTime& time) {
  if (is_held(status.state()) || has_begun_run(status)) return;
  mark_replaced(on, id);
  cancel_task(on, id, hive_text("its schedule now starts another function, and has replaced this run"));
  release_unique_key(on, id, status, v1::Unique::ALWAYS);
  v1::ScheduleFiring firing;
  firing.set_fire_unix_ms(time.fire_unix_ms());
  firing.set_fire_time(time.fire_time());
  const v1::Outcome made = start_firing(on, schedule, firing, /*is_by_hand=*/true, time.takes_turns());
  if (!is_ok(made.status())) return skip_refused(on, schedule, firing, to_error(made.status()));
  if (time.takes_turns()) arm_timer(on, on.now, timer_kind::schedule_start, schedule.id());
  note_fired(on, schedule, firing, made.id(), hive_text("replaces " + to_string(id), "replaces=" + to_string(id)));
}

/// A module that is not known matches any other.
bool is_same_function(const v1::TaskSpec& one, const v1::TaskSpec& other) {
  return one.type() == other.type() &&
         (one.type_module().empty() || other.type_module().empty() || one.type_module() == other.type_module());
}

/// Whether the task is an unfinished run that was created, and last moved, before its schedule got another queue or
/// function.
bool follows_schedule(const context& on, const v1::Schedule& schedule, task_id id, const v1::TaskStatus& status) {
  if (!schedule.spec().has_task()) return false;
  if (is_final(status.state()) || status.is_plan_parent() || status.has_rerun()) return false;
  if (std::max(status.created_seq(), status.routed_seq()) >= schedule.status().routed_seq()) return false;
  const v1::TaskScope* const scope = scope_in(schedule.status());
  return scope == nullptr || scope_view{on.tables, *scope}.has_task(id.value, status);
}

void move_run(context& on, v1::Schedule& schedule, task_id id, const v1::TaskStatus& status) {
  const v1::TaskSpec& wanted = schedule.spec().task();
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  if (!is_same_function(spec, wanted)) return replace_run(on, schedule, id, status, spec.made_for());
  if (queue_row(spec.queue()) == queue_row(wanted.queue())) return;
  v1::MoveTask move;
  move.set_task_id(id.value);
  move.set_queue(wanted.queue().empty() ? std::string{default_queue} : wanted.queue());
  apply_move_task(on, move);  // refuses a run that a worker has
}

/// A run that a worker had when its schedule moved follows as soon as it waits again.
void follow_schedule_later(context& on, task_id id, const v1::TaskStatus& status) {
  const auto schedule = load_schedule(on, status.schedule_id());
  if (schedule && follows_schedule(on, *schedule, id, status))
    arm_timer(on, on.now, timer_kind::schedule_start, schedule->id());
}

/// [stores] A backfill can have more runs than an update moves, so each also follows when its turn comes. Returns
/// whether the run has been replaced, which puts another one first, or has yet to be.
bool move_next_backfilled_run(context& on, v1::Schedule& schedule) {
  const task_id id = first_waiting_run(on, schedule.id());
  const auto status = id.is_set() ? load_status(on, id) : std::nullopt;
  if (!status || !follows_schedule(on, schedule, id, *status)) return false;
  if (must_postpone_copy(on)) return true;
  move_run(on, schedule, id, *status);
  if (first_waiting_run(on, schedule.id()) == id) return false;
  store_schedule(on, schedule);
  return true;
}

}  // namespace

bool has_same_route(const v1::TaskSpec& one, const v1::TaskSpec& other) {
  return is_same_function(one, other) && queue_row(one.queue()) == queue_row(other.queue());
}

void move_waiting_runs(context& on, v1::Schedule& schedule) {
  if (schedule.status().routed_seq() == 0 || !schedule.spec().has_task()) return;
  std::vector<task_id> runs;
  scan_runs(on.tables, schedule.id(), [&](task_id run, bool) {
    runs.push_back(run);
    return runs.size() < moved_runs_max;
  });
  for (const task_id id : runs) {
    const auto status = load_status(on, id);
    if (!status || !follows_schedule(on, schedule, id, *status)) continue;
    if (must_postpone_copy(on)) return arm_timer(on, postponed_until(on), timer_kind::schedule_start, schedule.id());
    move_run(on, schedule, id, *status);
  }
}

v1::Outcome apply_fire_schedule(context& on, const v1::FireSchedule& command) {
  auto schedule = load_schedule(on, command.schedule_id());
  if (!schedule) return refuse(errc::not_found, "the schedule has been deleted", "schedule_id");
  v1::ScheduleFiring firing;
  firing.set_fire_unix_ms(command.fire_unix_ms());
  firing.set_fire_time(command.fire_time());
  if (command.is_by_hand()) return fire_by_hand(on, *schedule, firing, command.is_backfill());
  if (const auto wrong = check_fire(command, *schedule)) return refuse(*wrong);
  const std::uint64_t firings = schedule->status().firings();
  if (command.missed() != 0) {
    v1::ScheduleFiring missed;
    missed.set_fire_unix_ms(command.due_unix_ms());
    skip_times(on, *schedule, std::move(missed), command.missed(), user_text(command.missed_text()));
  }
  if (command.next_fire_unix_ms() != 0)
    set_next(on, *schedule, command.next_fire_unix_ms(), command.next_start_unix_ms());
  move_waiting_runs(on, *schedule);  // an update moves only the oldest ones
  if (command.fire_unix_ms() != 0) fire_by_policy(on, *schedule, firing);
  if (command.fire_unix_ms() == 0 && command.missed() == 0)
    emit_schedule(on, event_name::schedule_changed, *schedule,
                  hive_text("the next run time changed because the time zone's rules changed"));
  if (command.next_fire_unix_ms() == 0) end_schedule(on, *schedule);
  store_schedule(on, *schedule);
  v1::Outcome outcome;
  if (schedule->status().firings() > firings) outcome.set_id(schedule->status().last_task_id());
  return outcome;
}

void note_run(context& on, task_id id, const v1::TaskStatus& status, v1::TaskState from) {
  const bool was_open = from != v1::TASK_STATE_UNSPECIFIED && !is_final(from);
  const bool is_open = !is_final(status.state());
  const std::uint64_t schedule_id = status.schedule_id();
  if (is_open && is_held(from) && !is_held(status.state())) follow_schedule_later(on, id, status);
  if (was_open == is_open) return;
  const key row = run_key(schedule_id, id);
  if (is_open)
    return on.tables.put(table::schedule_run, row, status.reason() == v1::REASON_BACKFILL ? waiting_run_mark : "");
  on.tables.erase(table::schedule_run, row);
  if (first_run(on, schedule_id).is_set()) return;
  const auto schedule = load_schedule(on, schedule_id);
  if ((schedule && !schedule->status().waiting().empty()) || first_waiting_run(on, schedule_id).is_set())
    arm_timer(on, on.now, timer_kind::schedule_start, schedule_id);
}

void on_schedule_start(context& on, std::uint64_t id) {
  auto schedule = load_schedule(on, id);
  if (schedule && schedule->status().routed_seq() != 0 && first_run(on, id).is_set()) {
    move_waiting_runs(on, *schedule);
    store_schedule(on, *schedule);
  }
  if (schedule && move_next_backfilled_run(on, *schedule))
    return arm_timer(on, postponed_until(on), timer_kind::schedule_start, id);
  if (start_backfilled_run(on, id, schedule)) return;
  if (!schedule || schedule->status().waiting().empty() || first_run(on, id).is_set()) return;
  if (must_postpone_copy(on)) return arm_timer(on, postponed_until(on), timer_kind::schedule_start, id);
  if (const std::uint32_t turns = schedule->status().regular_turns_left(); turns != 0)
    schedule->mutable_status()->set_regular_turns_left(turns - 1);
  auto& waiting = *schedule->mutable_status()->mutable_waiting();
  const v1::ScheduleFiring next = waiting.Get(0);
  waiting.DeleteSubrange(0, 1);
  fire_now(on, *schedule, next);
  // It was refused: the one behind it has its turn.
  const bool has_more = !schedule->status().waiting().empty() || first_waiting_run(on, id).is_set();
  if (has_more && !first_run(on, id).is_set()) arm_timer(on, on.now, timer_kind::schedule_start, id);
  store_schedule(on, *schedule);
}

}  // namespace hive::core
