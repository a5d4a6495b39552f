#include "core/state/plan_record.hpp"

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "core/records/plan_outcome.hpp"
#include "core/records/record_reader.hpp"
#include "hive/v1/array.pb.h"

namespace hive::core {
namespace {

constexpr std::int64_t ancestor_check_ms = 250;

}  // namespace

std::optional<plan_record> load_plan(const context& on, plan_id id) {
  plan_record plan;
  plan.id = id;
  plan.read_at = on.state.undo.mark();
  plan.work_counted = on.work_done;
  if (!read_message(on.tables, table::plan_status, plan_key(id), plan.status)) return std::nullopt;
  if (!read_message(on.tables, table::plan, plan_key(id), plan.spec)) {
    throw broken_invariant{"plan " + hive::to_string(id) + " has a status but no spec"};
  }
  return plan;
}

void store_plan(context& on, plan_record& plan) {
  const key row = plan_key(plan.id);
  HIVE_ASSERT(is_unchanged(on, plan.read_at, table::plan_status, row));
  put_message(on, table::plan_status, row, plan.status);
  plan.read_at = on.state.undo.mark();
}

std::string to_string(v1::PlanState state) {
  constexpr std::array<const char*, 10> names{"unspecified", "staged",    "running", "paused",   "failing",
                                              "canceling",   "completed", "failed",  "canceled", "waiting"};
  const auto row = static_cast<std::size_t>(state);
  return row < names.size() ? names[row] : "unknown";
}

bool is_hidden(const plan_record& plan) {
  return plan.status.state() == v1::PLAN_STATE_STAGED || plan.status.sweep() == v1::PlanStatus::SWEEP_PURGE;
}

error no_such_plan(plan_id id) { return {errc::not_found, "no plan " + hive::to_string(id), "plan_id"}; }

v1::TaskStatus require_step(const context& on, task_id id) {
  auto status = load_status(on, id);
  if (!status) throw broken_invariant{"step " + hive::to_string(id) + " has no status"};
  return *std::move(status);
}

v1::PlanStep require_plan_step(const context& on, plan_id plan, std::uint32_t index) {
  v1::PlanStep step;
  if (!read_message(on.tables, table::plan_step, step_key(plan, index), step)) {
    throw broken_invariant{"plan " + hive::to_string(plan) + " has no step " + std::to_string(index)};
  }
  return step;
}

v1::Outcome accept_plan(const plan_record& plan, bool is_replay) {
  v1::Outcome outcome;
  outcome.set_id(plan.id.value);
  outcome.set_first_step_task_id(plan.spec.first_step_task_id());
  outcome.set_count(plan.spec.step_count());
  outcome.set_is_replay(is_replay);
  return outcome;
}

void set_plan_state(context& on, plan_record& plan, v1::PlanState to) {
  tell_sub_plans(on, plan);
  if (plan.status.state() == to) return;
  // A sub-plan that fails while a client has it paused remembers that, because its step may retry it.
  const bool keeps_pause = plan.spec.parent_step_id() != 0 && plan.status.is_paused() &&
                           !plan.status.is_paused_by_parent() && to != v1::PLAN_STATE_RUNNING &&
                           to != v1::PLAN_STATE_COMPLETED;
  plan.status.clear_is_paused_by_parent();
  const auto is_counted = [](v1::PlanState state) {
    return state != v1::PLAN_STATE_STAGED && state != v1::PLAN_STATE_UNSPECIFIED;
  };
  if (is_counted(plan.status.state())) count_plan(on, plan.status.state(), -1);
  plan.status.set_state(to);
  plan.status.set_is_paused(to == v1::PLAN_STATE_PAUSED || keeps_pause);
  if (is_counted(to)) count_plan(on, to, 1);
}

void emit_plan(context& on, event_name name, const plan_record& plan, const stored_text& message) {
  v1::Event event;
  v1::WorkflowEvent& body = *event.mutable_workflow();
  body.set_name(std::string{event_text(name)});
  body.set_plan_id(plan.id.value);
  body.set_state(plan.status.state());
  body.set_plan_name(plan.spec.name());
  body.set_step_count(plan.spec.step_count());
  set_message(body, message);
  emit(on, std::move(event));
}

bool is_finally(const plan_record& plan, std::uint32_t index) {
  return index >= plan.spec.step_count() - plan.status.finally_steps();
}

bool may_still_run(const plan_record& plan, const v1::TaskStatus& status) {
  if (is_finally(plan, status.step_index())) return !plan.status.is_cut_short();
  const v1::StepTrigger trigger = status.trigger();
  switch (plan.status.state()) {
    case v1::PLAN_STATE_FAILING:
      return trigger == v1::STEP_TRIGGER_FAILED || trigger == v1::STEP_TRIGGER_ENDED ||
             trigger == v1::STEP_TRIGGER_ALWAYS;
    case v1::PLAN_STATE_CANCELING:
      return trigger == v1::STEP_TRIGGER_ALWAYS && !plan.status.is_cut_short();
    default:
      return true;
  }
}

stored_text describe_step_end(const std::string& name, const v1::TaskStatus& status, const stored_text& detail) {
  return hive_text("step " + name + " " + to_string(status.state()),
                   "step=" + name + "," + views::name_of(status.reason()))
      .followed_by(": ", detail);
}

void strike_plan(plan_record& plan, plan_strike how) {
  const bool is_earlier = plan.strike && (plan.strike->end != v1::PLAN_END_UNSPECIFIED || how.end == plan.strike->end);
  if (!is_earlier) plan.strike = std::move(how);
}

bool is_struck(const plan_record& plan) {
  if (!plan.strike || plan.status.is_finishing()) return false;
  const v1::PlanState state = plan.status.state();
  return is_releasing(state) || (state == v1::PLAN_STATE_FAILING && plan.strike->end != v1::PLAN_END_UNSPECIFIED);
}

namespace {

/// A `finally` step that did not end well can make a plan fail that would have completed.
void note_last_failure(const context& on, plan_record& plan, const v1::TaskStatus& step) {
  if (!step.has_rules() || end_of(step) != need_end::bad || state_to_be(plan.status) != v1::PLAN_STATE_COMPLETED)
    return;
  const v1::PlanStep rules = require_plan_step(on, plan.id, step.step_index());
  if (!rules.fails_plan()) return;
  plan.status.set_early_end(v1::PLAN_END_FAILED);
  plan.status.set_reason(v1::REASON_PLAN_FAILED);
  set_reason_text(plan.status, describe_step_end(rules.name(), step, reason_text_of(step)));
}

}  // namespace

void count_final_step(context& on, plan_record& plan, const v1::TaskStatus& step, bool is_revived) {
  const std::uint32_t one = is_revived ? static_cast<std::uint32_t>(-1) : 1;  // unsigned arithmetic wraps back
  v1::PlanStatus& status = plan.status;
  HIVE_ASSERT(is_revived ? status.steps_final() > 0 : status.steps_final() < plan.spec.step_count());
  HIVE_ASSERT(is_revived || !step.has_place() || status.steps_under_way() > 0);
  status.set_steps_final(status.steps_final() + one);
  if (step.has_place()) status.set_steps_under_way(status.steps_under_way() - one);
  if (status.tracks_lineage()) {
    if (step.reason() == v1::REASON_CACHED) status.set_steps_cached(status.steps_cached() + one);
    const auto array = step.array_id() == 0
                           ? std::nullopt
                           : views::read_record<v1::Array>(on.tables, table::array, key{}.u64(step.array_id()));
    const std::uint64_t items = array ? array->cached() : 0;
    status.set_items_cached(is_revived ? status.items_cached() - items : status.items_cached() + items);
  }
  if (status.has_rules()) {
    const bool is_last = is_finally(plan, step.step_index());
    const bool is_bad = !is_last && end_of(step) == need_end::bad;
    if (is_last) status.set_finally_steps_final(status.finally_steps_final() + one);
    if (!is_bad && step.state() != v1::TASK_STATE_COMPLETED) {
      status.set_steps_tolerated(status.steps_tolerated() + one);
    }
    if (is_last && !is_revived && step.state() != v1::TASK_STATE_COMPLETED) note_last_failure(on, plan, step);
    const key row = step_key(plan.id, step.step_index());
    if (is_bad && !is_revived) on.tables.put(table::plan_bad_step, row, {});
    if (is_bad && is_revived) on.tables.erase(table::plan_bad_step, row);
  }
  switch (step.state()) {
    case v1::TASK_STATE_COMPLETED:
      status.set_steps_completed(status.steps_completed() + one);
      break;
    case v1::TASK_STATE_FAILED:
      status.set_steps_failed(status.steps_failed() + one);
      break;
    case v1::TASK_STATE_CANCELED:
      status.set_steps_canceled(status.steps_canceled() + one);
      break;
    case v1::TASK_STATE_SKIPPED:
      status.set_steps_skipped(status.steps_skipped() + one);
      break;
    default:
      throw broken_invariant{"a step that is not final was counted as final"};
  }
}

void note_path(plan_record& plan, const ended_step& ended) {
  if (!ended.is_completed) return;
  if (!is_longer(ended, plan.status.critical_path_ms(), plan.status.critical_path_steps())) return;
  plan.status.set_critical_path_ms(ended.path_ms);
  plan.status.set_critical_path_steps(ended.path_steps);
  plan.status.set_critical_path_step_plus_1(ended.index + 1);
}

v1::Reason cancel_reason_of(const plan_record& plan) {
  const v1::Reason why = plan.status.reason();
  if (why == v1::REASON_PLAN_ENDED_EARLY) return why;
  const bool is_late = why == v1::REASON_PLAN_DEADLINE || why == v1::REASON_TOTAL_TIMEOUT;
  return is_late ? v1::REASON_PLAN_DEADLINE : v1::REASON_PLAN_CANCELED;
}

std::vector<std::uint32_t> read_held_back(const context& on, const plan_record& plan, table where,
                                          std::uint64_t count_max) {
  std::vector<std::uint32_t> steps;
  const key prefix = plan_key(plan.id);
  on.tables.scan(where, prefix, [&](std::string_view at, std::string_view) {
    if (steps.size() == count_max || !at.starts_with(prefix.view())) return false;
    steps.push_back(read_u32(at, 8));
    return true;
  });
  return steps;
}

bool is_longer(const ended_step& ended, std::int64_t path_ms, std::uint32_t path_steps) {
  return ended.path_ms > path_ms || (ended.path_ms == path_ms && ended.path_steps > path_steps);
}

bool is_staged_step(const context& on, const v1::TaskStatus& status) {
  const auto plan = status.plan_id() == 0 ? std::nullopt : views::read_plan_status(on.tables, status.plan_id());
  return plan && plan->state() == v1::PLAN_STATE_STAGED;
}

ancestor_stop stop_above(const context& on, const plan_record& plan) {
  if (plan.status.state() != v1::PLAN_STATE_RUNNING) return ancestor_stop::none;
  if (plan.is_clear_above) return ancestor_stop::none;
  const ancestor_stop stop = stop_above_plan(on.tables, plan.id.value, plan.status);
  plan.is_clear_above = stop == ancestor_stop::none;
  return stop;
}

ancestor_stop stop_above(const context& on, const plan_record& plan, const v1::TaskStatus& step) {
  const ancestor_stop stop = is_active_function(step) ? ancestor_stop::none : stop_above(on, plan);
  if (stop == ancestor_stop::none) return stop;
  return stop_for_step(stop, plan.spec, plan.status,
                       views::is_item(step) ? require_step(on, step_task(plan, step.step_index())) : step);
}

void arm_ancestor_check(context& on, task_id id) {
  // A rounded time lets all steps of the plan share one timer.
  arm_timer(on, due_after(on.now - on.now % ancestor_check_ms, ancestor_check_ms), timer_kind::ancestor_check,
            id.value);
}

std::vector<task_id> read_running_sub_plans(const context& on, plan_id plan, std::uint64_t from,
                                            std::size_t count_max) {
  std::vector<task_id> steps;
  on.tables.scan(table::sub_plan, key{}.u64(plan.value).u64(from), [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) != plan.value) return false;
    steps.push_back(task_id{read_u64(at, 8)});
    return steps.size() < count_max;
  });
  return steps;
}

void tell_sub_plans(context& on, const plan_record& plan) {
  // A sub-plan that starts must learn whether the plan above is paused.
  const v1::PlanState state = plan.status.state();
  if (plan.spec.parent_step_id() != 0 && (state == v1::PLAN_STATE_WAITING || state == v1::PLAN_STATE_STAGED))
    look_again(on, plan.spec.parent_step_id());
  if (plan.status.has_rules() && !read_running_sub_plans(on, plan.id, 0, 1).empty())
    arm_timer(on, on.now, timer_kind::sub_plan_sweep, plan.id.value, plan_key(plan.id));
}

error belongs_to_step(const context& on, plan_id sub_plan, std::string_view done) {
  const v1::PlanSpec spec = views::read_plan(on.tables, sub_plan.value).value_or(v1::PlanSpec{});
  return {errc::failed_precondition,
          "a sub-plan can be " + std::string{done} + " only through its step " +
              hive::to_string(task_id{spec.parent_step_id()}) + " or the outermost plan " +
              hive::to_string(plan_id{spec.root_plan_id()}),
          {}};
}

}  // namespace hive::core
