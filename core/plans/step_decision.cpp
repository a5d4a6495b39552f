#include <algorithm>
#include <string>
#include <utility>

#include "core/files/declared_files.hpp"
#include "core/files/lineage.hpp"
#include "core/plan_validation/item_naming.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/plans/fingerprint_rules.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/queries/scoped_files.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/steps/step_cache.hpp"
#include "core/steps/step_values.hpp"
#include "core/steps/waits.hpp"
#include "core/tasks/array_task.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t queued_items_max = 100'000;
/// A cleanup step of up to this size need not wait for space: its other rows and its events take about as much.
constexpr std::size_t small_step_bytes = 1'024;

/// Why a step is skipped, by how its needs have ended; unspecified: it runs.
v1::Reason skip_reason_of(const v1::TaskStatus& status) {
  const bool has_bad = status.is_upstream_failed();
  const bool has_good = status.has_good_need();
  bool was_not_taken = !has_bad && !has_good && status.has_passed_over_need();
  switch (status.trigger()) {
    case v1::STEP_TRIGGER_UNSPECIFIED:
      was_not_taken = was_not_taken || status.has_unapproved_need();
      break;
    case v1::STEP_TRIGGER_ALL_COMPLETED:
      was_not_taken = status.has_passed_over_need();
      break;
    case v1::STEP_TRIGGER_FAILED:
      return has_bad ? v1::REASON_UNSPECIFIED : v1::REASON_NOTHING_FAILED;
    case v1::STEP_TRIGGER_ENDED:
    case v1::STEP_TRIGGER_ALWAYS:
      return v1::REASON_UNSPECIFIED;
    case v1::STEP_TRIGGER_ANY_COMPLETED:
      if (has_good) return v1::REASON_UNSPECIFIED;
      break;
    case v1::STEP_TRIGGER_NONE_FAILED:
      return has_bad ? v1::REASON_UPSTREAM_FAILED : v1::REASON_UNSPECIFIED;
    default:
      break;
  }
  if (has_bad) return v1::REASON_UPSTREAM_FAILED;
  if (!was_not_taken) return v1::REASON_UNSPECIFIED;
  // Passing the reason on holds back the steps further behind the approval, too.
  return status.has_unapproved_need() ? v1::REASON_NOT_APPROVED : v1::REASON_BRANCH_NOT_TAKEN;
}

/// Ends a step that no worker has had, and lets its dependents know.
void end_undone(context& on, plan_record& plan, v1::TaskStatus& status, const ending& how,
                std::deque<ended_step>& ended) {
  end_step(on, plan, status.step_index(), status, how);
  ended.push_back(ended_from(status));
  note_path(plan, ended.back());
}

void fail_undone(context& on, plan_record& plan, const v1::PlanStep& step, v1::TaskStatus& status, const error& why,
                 std::deque<ended_step>& ended) {
  const stored_text text = hive_text(why);
  end_undone(on, plan, status, {v1::TASK_STATE_FAILED, v1::REASON_BAD_EXPRESSION, text}, ended);
  const bool is_strike = ended.back().end == need_end::bad && !is_finally(plan, status.step_index()) &&
                         (plan.spec.failure_policy() != v1::FAILURE_POLICY_CONTINUE || step.takes_fingerprints());
  if (is_strike) strike_plan(plan, {v1::PLAN_END_UNSPECIFIED, describe_step_end(step.name(), status, text)});
}

/// The step's items are known from here on. After a retry of the plan they are those of before.
result<void> expand(context& on, const plan_record& plan, const v1::PlanStep& step, v1::TaskStatus& status,
                    step_values& values) {
  if (status.array_id() != 0) return {};
  const task_id id = step_task(plan, status.step_index());
  v1::TaskSpec spec = require_spec(on, id);
  result<item_values> items = spec.fan_out().items_of().empty()
                                  ? values.list(spec.fan_out())
                                  : list_source_items(on.tables, plan.id, spec.fan_out().items_of(0));
  if (!items) return items.failure();
  if (auto named = name_items(spec.fan_out(), *items); !named) return named;
  if (const auto denied = plan.spec.has_scope() ? check_made_items({}, *items) : std::nullopt) return *denied;
  on.work_done += items->names.size() + (spec.fan_out().items_of().empty() ? 0 : items->list.size());
  const bool has_sub_plan = step.sub_plan() != 0;
  const bool goes_on = plan.spec.failure_policy() == v1::FAILURE_POLICY_CONTINUE || has_sub_plan;
  const bool queues_items = step.has_wait() || step.has_placement() || step.is_cached() ||
                            (step.has_templates() && has_requirement_templates(spec)) ||
                            (items->count <= queued_items_max && values.shares_large_folder(spec));
  if (queues_items && !has_sub_plan && items->count > queued_items_max) {
    return error{
        errc::resource_exhausted,
        "has " + std::to_string(items->count) + " items; at most " + std::to_string(queued_items_max) +
            (step.has_wait()        ? " can wait"
             : step.is_cached()     ? " can use the cache"
             : step.has_placement() ? " are allowed when an expression sets the type, queue, priority or fairness"
                                    : " are allowed when requires or worker_labels contains a template"),
        "foreach"};
  }
  const bool takes_places = plan.spec.max_parallel() != 0 && !step.has_wait();
  if (const std::uint32_t asked = spec.fan_out().max_parallel();
      has_sub_plan && (asked == 0 || asked > sub_plan_items_max))
    spec.mutable_fan_out()->set_max_parallel(sub_plan_items_max);
  put_array(on, id, status, spec, *items, {goes_on, step.allow_failure(), takes_places, queues_items || has_sub_plan});
  return {};
}

/// Condition and templates get their values. False: the step has ended.
bool evaluate_step(context& on, plan_record& plan, v1::PlanStep& step, v1::TaskStatus& status,
                   std::deque<ended_step>& ended) {
  step_values values{on, plan, status, step_task(plan, status.step_index())};
  // First, since it holds for an error of the condition, too. Its own error counts only if the step is to run.
  result<void> made = values.decide_failure(step, status);
  if (status.is_array()) made = {};  // it may name the item, and is asked again of each
  if (!step.condition().empty()) {
    const result<bool> holds = values.holds(step.condition(), "if");
    if (!holds) {
      fail_undone(on, plan, step, status, holds.failure(), ended);
      return false;
    }
    if (!*holds) {
      end_undone(on, plan, status, {v1::TASK_STATE_SKIPPED, v1::REASON_CONDITION_FALSE, user_text(step.condition())},
                 ended);
      return false;
    }
  }
  if (made) made = status.is_array() ? expand(on, plan, step, status, values) : values.fill(step, status);
  if (!made) fail_undone(on, plan, step, status, made.failure(), ended);
  return made.has_value();
}

/// Whether the step cleans up in a plan that is ending, and is still small once its templates have their values.
bool is_small_cleanup(context& on, const plan_record& plan, const v1::PlanStep& step, const v1::TaskStatus& status) {
  if (!on.is_space_short || waits_for_space(on, plan) || status.is_array()) return false;
  const task_id id = step_task(plan, status.step_index());
  v1::TaskSpec spec = require_spec(on, id);
  if (spec.ByteSizeLong() > small_step_bytes) return false;
  if (step.has_made_from()) restore_templates(step, spec);
  return !step_values{on, plan, status, id}.fill(step, spec) || spec.ByteSizeLong() <= small_step_bytes;
}

/// Ends a step of a rerun as the earlier step ended. Its result was copied while the plan was staged.
void end_reused(context& on, plan_record& plan, v1::PlanStep& step, v1::TaskStatus& status,
                std::deque<ended_step>& ended) {
  const v1::StepReuse reuse = step.reuse();
  if (reuse.state() == v1::TASK_STATE_FAILED && !step.failure_condition().empty()) status.set_allows_failure(true);
  if (reuse.state() != v1::TASK_STATE_SKIPPED && !status.is_array()) {
    // Its type says how its result is read. A template without a value leaves the step as it was written.
    static_cast<void>(step_values{on, plan, status, step_task(plan, status.step_index())}.fill(step, status));
  }
  status.set_reused_task_id(reuse.task_id());
  end_undone(on, plan, status, {reuse.state(), reuse.reason()}, ended);
}

/// The step that takes fingerprints needs no worker if it has no input to check.
void decide_fingerprint_step(context& on, plan_record& plan, v1::TaskStatus& status, std::deque<ended_step>& ended) {
  v1::PlanStep step = require_plan_step(on, plan.id, 0);
  if (!has_taken_fingerprints(plan.spec, plan.status) && !evaluate_step(on, plan, step, status, ended)) return;
  const result<std::size_t> count = list_plan_inputs(on, plan);
  if (!count) return fail_undone(on, plan, step, status, count.failure(), ended);
  if (*count != 0) return begin_step(on, plan, 0, status, ended);
  end_undone(on, plan, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED}, ended);
  keep_fingerprints(on, plan);
}

/// fail_fast has struck while it waited.
void end_held_back_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status) {
  if (status.reason() == v1::REASON_REPEATING) {  // it keeps the result of its last round
    return end_step(on, plan, index, status, {v1::TASK_STATE_CANCELED, v1::REASON_PLAN_FAILED});
  }
  if (status.failures() == 0) {
    return end_step(on, plan, index, status, {v1::TASK_STATE_SKIPPED, v1::REASON_PLAN_FAILED});
  }
  // Statuses of before failure_reason was kept have the error while they wait for the back-off.
  const bool is_kept = status.failure_reason() != v1::REASON_UNSPECIFIED;
  const bool is_backing_off = status.reason() == v1::REASON_RETRY_BACKOFF;
  const stored_text text = is_kept ? failure_text_of(status) : is_backing_off ? reason_text_of(status) : stored_text{};
  end_step(on, plan, index, status,
           {v1::TASK_STATE_FAILED, is_kept ? status.failure_reason() : v1::REASON_HANDLER_ERROR, text});
}

}  // namespace

void end_unwanted_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status) {
  const v1::PlanState state = plan.status.state();
  const bool is_canceled = state == v1::PLAN_STATE_CANCELING || state == v1::PLAN_STATE_CANCELED;
  if (!is_canceled) return end_held_back_step(on, plan, index, status);
  const v1::Reason reason = cancel_reason_of(plan);
  const bool is_passed_over = reason == v1::REASON_PLAN_ENDED_EARLY;
  end_step(on, plan, index, status, {is_passed_over ? v1::TASK_STATE_SKIPPED : v1::TASK_STATE_CANCELED, reason});
}

void hold_back(context& on, const plan_record& plan, std::uint32_t index, v1::TaskStatus& status, v1::Reason reason,
               table where) {
  const task_id id = step_task(plan, index);
  if (status.state() == v1::TASK_STATE_BLOCKED) {
    status.set_reason(reason);
  } else {
    transition(on, id, status, v1::TASK_STATE_BLOCKED, reason);
  }
  on.tables.put(where, step_key(plan.id, index), {});
  store_status(on, id, status);
  emit_task(on, event_name::task_blocked, id, status);
}

void decide_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status,
                 std::deque<ended_step>& ended) {
  // The plan is about to end: the sweep that follows decides, when that is known.
  if (is_struck(plan)) return store_status(on, step_task(plan, index), status);
  if (!may_still_run(plan, status)) {
    end_unwanted_step(on, plan, index, status);
    ended.push_back(ended_from(status));
    return;
  }
  if (is_fingerprint_step(plan.status, index)) return decide_fingerprint_step(on, plan, status, ended);
  if (awaits_fingerprints(on.tables, plan.spec, plan.status)) return store_status(on, step_task(plan, index), status);
  if (is_reopened(on, status)) return begin_step(on, plan, index, status, ended);  // it was decided before
  v1::PlanStep step;
  if (status.has_rules()) step = require_plan_step(on, plan.id, index);
  if ((step.has_templates() || step.has_placement() || status.is_array()) && must_postpone_copy(on) &&
      !is_small_cleanup(on, plan, step, status)) {
    arm_timer(on, postponed_until(on), timer_kind::ready, step_task(plan, index).value);
    return store_status(on, step_task(plan, index), status);
  }
  if (plan.status.tracks_lineage()) record_needs(on, plan, status);
  drop_outdated_reuse(on, plan, step, status);
  if (is_final(step.reuse().state())) return end_reused(on, plan, step, status, ended);
  const v1::Reason why = step.is_left_out() ? v1::REASON_NOT_TARGETED : skip_reason_of(status);
  if (why != v1::REASON_UNSPECIFIED) {
    const stored_text text =
        why == v1::REASON_NOT_APPROVED ? hive_text("an approval before this step timed out", "behind") : stored_text{};
    return end_undone(on, plan, status, {v1::TASK_STATE_SKIPPED, why, text}, ended);
  }
  if (status.has_rules() && !evaluate_step(on, plan, step, status, ended)) return;
  if (const auto inputs = check_step_inputs(on, step_task(plan, index), status); !inputs)
    return fail_undone(on, plan, require_plan_step(on, plan.id, index), status, inputs.failure(), ended);
  begin_step(on, plan, index, status, ended);
}

bool resume_postponed_step(context& on, v1::TaskStatus& status) {
  if (status.plan_id() == 0 || is_item(status)) return false;
  const bool is_open_array = status.is_array() && status.state() == v1::TASK_STATE_RUNNING;
  if (!is_open_array && (status.state() != v1::TASK_STATE_BLOCKED || status.reason() != v1::REASON_DEPENDENCIES))
    return false;
  plan_record plan = load_plan(on, plan_id{status.plan_id()}).value();
  // The timer may be older than a retry, which counts the needs anew and then starts the steps.
  if (!is_open_array && (status.unmet_needs() != 0 || plan.status.sweep() == v1::PlanStatus::SWEEP_RETRY)) return true;
  if (on.is_space_short) {  // an array stays held up, and templates are not evaluated again each second
    arm_timer(on, postponed_until(on), timer_kind::ready, step_task(plan, status.step_index()).value);
    return true;
  }
  if (is_open_array) {
    release_array(on, status);  // the next offer holds it up again, if it still has to wait for something
    return true;
  }
  std::deque<ended_step> ended;
  decide_step(on, plan, status.step_index(), status, ended);
  release_dependents(on, plan, std::move(ended));
  settle(on, plan);
  store_plan(on, plan);
  return true;
}

void begin_round(context& on, plan_record& plan, v1::TaskStatus& status, std::deque<ended_step>& ended) {
  v1::PlanStep step = require_plan_step(on, plan.id, status.step_index());
  if (const result<void> filled =
          step_values{on, plan, status, step_task(plan, status.step_index())}.fill(step, status);
      !filled) {
    return fail_undone(on, plan, step, status, filled.failure(), ended);
  }
  begin_step(on, plan, status.step_index(), status, ended);
}

void begin_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status,
                std::deque<ended_step>& ended) {
  if (plan.status.state() == v1::PLAN_STATE_PAUSED) {
    return hold_back(on, plan, index, status, v1::REASON_PLAN_PAUSED, table::plan_parked);
  }
  // A step without rules only joins its queue, and start_gate looks at it there.
  if (status.has_rules() && stop_above(on, plan, status) != ancestor_stop::none) {
    arm_ancestor_check(on, plan.id);
    return hold_back(on, plan, index, status, v1::REASON_PLAN_PAUSED, table::plan_parked);
  }
  if (status.has_rules() && !status.is_array()) {
    const v1::PlanStep step = require_plan_step(on, plan.id, index);
    if (step.has_wait()) return begin_wait(on, step_task(plan, index), status, step);
    const cache_answer cached =
        step.is_cached() ? consult_cache(on, step_task(plan, index), status, plan.spec, step) : cache_answer::miss;
    if (cached == cache_answer::waits) return;
    if (cached == cache_answer::hit)
      return end_undone(on, plan, status, {v1::TASK_STATE_COMPLETED, v1::REASON_CACHED}, ended);
    if (step.needs_no_worker()) {
      end_undone(on, plan, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED}, ended);
      if (step.ends_plan() != v1::PLAN_END_UNSPECIFIED) {
        const stored_text why = user_text(require_spec(on, step_task(plan, index)).title());
        const stored_text text = hive_text("step " + step.name() + " has ended the plan", "step=" + step.name());
        strike_plan(plan, {step.ends_plan(), text.followed_by(": ", why)});
      }
      return;
    }
  }
  if (status.is_array() && is_done(require_array(on, status.array_id()).row)) {
    return end_undone(on, plan, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED}, ended);
  }
  if (status.is_array() || take_place(on, plan, index, status)) {
    make_ready(on, step_task(plan, index), status, v1::REASON_WAITS_FOR_WORKER);
  }
}

}  // namespace hive::core
