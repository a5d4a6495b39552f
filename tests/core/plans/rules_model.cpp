#include "tests/core/plans/rules_model.hpp"

#include <algorithm>

namespace hive::test {
namespace {

using condition = planned_step::condition;
using source = planned_items::source;
using work = planned_step::work;

constexpr std::uint32_t percent = 100;

bool runs_after_failure(const planned_step& step) {
  return step.trigger == v1::STEP_TRIGGER_FAILED || step.trigger == v1::STEP_TRIGGER_ENDED ||
         step.trigger == v1::STEP_TRIGGER_ALWAYS;
}

v1::TaskState state_by_rule(v1::ExitRule::Action action) {
  const bool completes = action == v1::ExitRule::ACTION_COMPLETE || action == v1::ExitRule::ACTION_COMPLETE_PLAN;
  if (completes) return v1::TASK_STATE_COMPLETED;
  return action == v1::ExitRule::ACTION_SKIP ? v1::TASK_STATE_SKIPPED : v1::TASK_STATE_FAILED;
}

v1::TaskState state_at_limit(v1::OnLimit what) {
  if (what == v1::ON_LIMIT_COMPLETE) return v1::TASK_STATE_COMPLETED;
  return what == v1::ON_LIMIT_SKIP ? v1::TASK_STATE_SKIPPED : v1::TASK_STATE_FAILED;
}

/// Exit rules come before the retry policy, and that before the next round.
task_end end_of_attempts(const planned_step& step, const task_story& task) {
  if (task.is_broken) return {v1::TASK_STATE_FAILED};
  if (task.has_waited_out)
    return {step.items.does == planned_items::work::wait ? v1::TASK_STATE_COMPLETED : state_at_limit(step.on_limit)};
  std::uint32_t round = 0;
  std::uint32_t failures = 0;  // in this round
  for (const int code : task.exit_codes) {
    if (code == ruled_exit_code && step.on_exit != v1::ExitRule::ACTION_UNSPECIFIED)
      return {state_by_rule(step.on_exit)};
    if (code != 0) {
      if (step.has_no_retry_time) return {v1::TASK_STATE_FAILED};
      if (++failures == step.attempts_max || (step.retries_only_ones && code != 1)) return {v1::TASK_STATE_FAILED};
      continue;
    }
    if (step.rounds_max == 0 || round >= step.last_round) return {v1::TASK_STATE_COMPLETED};
    if (++round == step.rounds_max && !task.was_canceled) return {state_at_limit(step.on_limit)};
    failures = 0;
  }
  if (task.was_canceled) return {v1::TASK_STATE_CANCELED};
  return {failures == 0 ? v1::TASK_STATE_CANCELED : v1::TASK_STATE_FAILED, /*is_cut_short=*/true};
}

bool has_ended_with_plan(const step_story& step) {
  return step.reason == v1::REASON_PLAN_FAILED || step.reason == v1::REASON_PLAN_ENDED_EARLY ||
         step.reason == v1::REASON_PLAN_CANCELED || step.reason == v1::REASON_PLAN_DEADLINE;
}

bool is_good(v1::TaskState state) { return state == v1::TASK_STATE_COMPLETED || state == v1::TASK_STATE_SKIPPED; }

}  // namespace

rules_model::rules_model(const random_plan& plan, const plan_story& story) : plan_(plan), story_(story) {
  for (std::size_t i = 0; i < plan.steps.size(); ++i) {
    ends_.push_back(end_of(i));
    expect(story.steps[i].state == ends_[i].state, i, "should be " + v1::TaskState_Name(ends_[i].state));
  }
  check_order();
  check_plan();
}

void rules_model::expect(bool holds, std::size_t step, const std::string& what) {
  if (holds) return;
  const step_story& seen = story_.steps[step];
  objections_.push_back(random_plan::name(step) + " (" + v1::TaskState_Name(seen.state) + ", " +
                        v1::Reason_Name(seen.reason) + "): " + what);
}

// ---- one step -------------------------------------------------------------------------------

step_end rules_model::end_of(std::size_t i) {
  const planned_step& step = plan_.steps[i];
  const step_end failed{v1::TASK_STATE_FAILED, step.allows_failure ? need::good : need::bad};
  if (const auto& kept = story_.steps[i].kept_end) return *kept;
  if (has_ended_with_plan(story_.steps[i])) return end_with_plan(i);
  if (story_.steps[i].reason == v1::REASON_CANCELED_BY_CLIENT) return {v1::TASK_STATE_CANCELED, need::bad};
  if (!is_targeted(i)) return {v1::TASK_STATE_SKIPPED, need::passed_over};
  if (!story_.steps[i].is_reopened) {
    if (const auto skipped = end_by_needs(step)) return *skipped;
    if (step.asks == condition::broken) return failed;
    if (!holds(step)) return {v1::TASK_STATE_SKIPPED, need::passed_over};
  }
  const bool is_work = step.does == work::task || step.is_array();
  if (!is_work && step.does != work::approval) return {v1::TASK_STATE_COMPLETED, need::good};
  const auto [state, is_cut_short] = step.is_array() ? end_of_items(i) : is_work ? end_of_task(i) : end_of_approval(i);
  if (state == v1::TASK_STATE_FAILED) return {state, failed.counts_as, is_cut_short};
  if (state == v1::TASK_STATE_COMPLETED) return {state, need::good, is_cut_short};
  const bool is_approval = step.is_array() ? step.items.does == planned_items::work::approval : !is_work;
  return {state, need::passed_over, is_cut_short, is_approval};
}

/// With targets only they run, what they need, and `finally`.
bool rules_model::is_targeted(std::size_t i) const {
  const auto& targets = plan_.targets;
  const bool is_one = std::find(targets.begin(), targets.end(), i) != targets.end();
  if (targets.empty() || is_one || plan_.steps[i].is_finally) return true;
  for (std::size_t later = i + 1; later < plan_.steps.size(); ++later) {
    const auto& needs = plan_.steps[later].needs;
    if (std::find(needs.begin(), needs.end(), i) != needs.end() && is_targeted(later)) return true;
  }
  return false;
}

bool rules_model::any_need(const planned_step& step, need what) const {
  return std::any_of(step.needs.begin(), step.needs.end(),
                     [&](std::size_t one) { return ends_[one].counts_as == what; });
}

/// The table under "When a step runs". nullopt: it runs.
std::optional<step_end> rules_model::end_by_needs(const planned_step& step) const {
  constexpr step_end passed_over{v1::TASK_STATE_SKIPPED, need::passed_over};
  constexpr step_end skipped{v1::TASK_STATE_SKIPPED, need::bad};
  const bool has_good = any_need(step, need::good) || step.needs.empty();
  const bool has_bad = any_need(step, need::bad);
  const bool is_unapproved =
      std::any_of(step.needs.begin(), step.needs.end(), [&](std::size_t one) { return ends_[one].is_unapproved; });
  switch (step.trigger) {
    case v1::STEP_TRIGGER_ENDED:
    case v1::STEP_TRIGGER_ALWAYS:
      return std::nullopt;
    case v1::STEP_TRIGGER_FAILED:
      return has_bad ? std::nullopt : std::optional{passed_over};
    case v1::STEP_TRIGGER_NONE_FAILED:
      return has_bad ? std::optional{skipped} : std::nullopt;
    case v1::STEP_TRIGGER_ANY_COMPLETED:
      if (has_good) return std::nullopt;
      break;
    case v1::STEP_TRIGGER_ALL_COMPLETED:
      if (!has_bad && !any_need(step, need::passed_over)) return std::nullopt;
      break;
    case v1::STEP_TRIGGER_UNSPECIFIED:
      if (has_good && !has_bad && !is_unapproved) return std::nullopt;
      break;
    default:
      if (has_good && !has_bad) return std::nullopt;
      break;
  }
  return has_bad ? skipped : step_end{v1::TASK_STATE_SKIPPED, need::passed_over, false, is_unapproved};
}

bool rules_model::holds(const planned_step& step) const {
  if (step.asks == condition::none || step.asks == condition::holds) return true;
  if (step.asks == condition::fails) return false;
  const step_story& first = story_.steps[step.needs.front()];
  const auto ended_badly = [&](const auto& one) {
    return one.second.has_started ? !is_good(end_of_attempts(plan_.steps[step.needs.front()], one.second).state)
                                  : one.second.was_bad;
  };
  switch (step.asks) {
    case condition::need_completed:
      return first.state == v1::TASK_STATE_COMPLETED;
    case condition::need_lost_items:
      return std::any_of(first.tasks.begin(), first.tasks.end(), ended_badly);
    case condition::need_ran_all:
      return first.tasks.size() == first.items.total();
    default:
      return first.items.total() >= 2;
  }
}

task_end rules_model::end_of_task(std::size_t i) {
  const auto task = story_.steps[i].tasks.find(0);
  expect(task != story_.steps[i].tasks.end(), i, "should have run");
  if (task == story_.steps[i].tasks.end()) return {v1::TASK_STATE_UNSPECIFIED};
  return end_of_attempts(plan_.steps[i], task->second);
}

task_end rules_model::end_of_approval(std::size_t i) const {
  const auto answer = story_.steps[i].tasks.find(0);
  if (answer == story_.steps[i].tasks.end()) return {state_at_limit(plan_.steps[i].on_limit)};
  return {answer->second.exit_codes.front() == 0 ? v1::TASK_STATE_COMPLETED : v1::TASK_STATE_FAILED};
}

// ---- items ----------------------------------------------------------------------------------

/// nullopt: there is no list.
std::optional<std::uint32_t> rules_model::count_items(const planned_step& step) const {
  return step.items.from == source::printed ? story_.steps[step.items.printed_by].printed : step.items.count;
}

v1::ItemCounts rules_model::check_counts(std::size_t i) {
  v1::ItemCounts counts;
  counts.set_total(count_items(plan_.steps[i]).value_or(0));
  counts.set_waiting(counts.total());
  for (const auto& [index, task] : story_.steps[i].tasks) {
    if (!task.has_started) continue;
    counts.set_waiting(counts.waiting() - 1);
    switch (end_of_attempts(plan_.steps[i], task).state) {
      case v1::TASK_STATE_COMPLETED:
        counts.set_completed(counts.completed() + 1);
        break;
      case v1::TASK_STATE_SKIPPED:
        counts.set_skipped(counts.skipped() + 1);
        break;
      case v1::TASK_STATE_FAILED:
        counts.set_failed(counts.failed() + 1);
        break;
      default:
        counts.set_canceled(counts.canceled() + 1);
        break;
    }
  }
  const v1::ItemCounts& seen = story_.steps[i].items;
  expect(seen.SerializeAsString() == counts.SerializeAsString(), i,
         "has items " + seen.ShortDebugString() + " and should have " + counts.ShortDebugString());
  return counts;
}

/// Whether so many lost items are too many.
bool rules_model::fails_with(std::size_t i, std::uint32_t lost) const {
  const planned_step& step = plan_.steps[i];
  if (step.allows_failure) return false;
  if (!step.items.max_failures_percent) return lost > step.items.max_failures.value_or(0);
  return lost > count_items(step).value_or(0) * *step.items.max_failures_percent / percent;
}

/// Whether nothing more is started after them.
bool rules_model::gives_up_with(std::size_t i, std::uint32_t lost) const {
  const planned_items& items = plan_.steps[i].items;
  const bool goes_on =
      plan_.policy == v1::FAILURE_POLICY_CONTINUE && !items.max_failures && !items.max_failures_percent;
  return !goes_on && fails_with(i, lost);
}

task_end rules_model::end_of_items(std::size_t i) {
  if (!count_items(plan_.steps[i])) return {v1::TASK_STATE_FAILED};
  const step_story& seen = story_.steps[i];
  const v1::ItemCounts counts = check_counts(i);
  if (seen.has_ended_plan) return {state_by_rule(plan_.steps[i].on_exit)};
  if (plan_.steps[i].allows_failure && counts.canceled() > 0) return {v1::TASK_STATE_CANCELED};
  const bool are_all_skipped = counts.total() > 0 && counts.skipped() == counts.total();
  if (are_all_skipped && plan_.steps[i].items.does == planned_items::work::approval) return {v1::TASK_STATE_SKIPPED};
  std::uint32_t lost = counts.failed() + counts.canceled();
  for (const auto& [index, task] : seen.tasks) {
    if (plan_.steps[i].items.may_fail(index) && end_of_attempts(plan_.steps[i], task).state == v1::TASK_STATE_FAILED)
      --lost;
  }
  expect(counts.waiting() == 0 || gives_up_with(i, lost), i, "should have run all items");
  const bool is_cut_short =
      !gives_up_with(i, lost) && std::any_of(seen.tasks.begin(), seen.tasks.end(), [&](const auto& one) {
        return one.second.has_started && end_of_attempts(plan_.steps[i], one.second).is_cut_short;
      });
  return {fails_with(i, lost) ? v1::TASK_STATE_FAILED : v1::TASK_STATE_COMPLETED, is_cut_short};
}

// ---- the end of a plan ----------------------------------------------------------------------

/// The step was ended by the end of its plan. Whether there was one at that time, check_order asks.
step_end rules_model::end_with_plan(std::size_t i) {
  const planned_step& step = plan_.steps[i];
  const step_story& seen = story_.steps[i];
  const need counts_as = seen.reason == v1::REASON_PLAN_ENDED_EARLY ? need::passed_over : need::bad;
  const v1::TaskState unbegun = seen.reason == v1::REASON_PLAN_CANCELED || seen.reason == v1::REASON_PLAN_DEADLINE
                                    ? v1::TASK_STATE_CANCELED
                                    : v1::TASK_STATE_SKIPPED;
  const v1::TaskState either = seen.state == v1::TASK_STATE_CANCELED ? v1::TASK_STATE_CANCELED : unbegun;
  if (!step.is_array()) {
    if (seen.tasks.empty()) return {unbegun, counts_as};
    const task_story& task = seen.tasks.begin()->second;
    if (task.was_canceled) return {v1::TASK_STATE_CANCELED, counts_as};
    // It may have waited for its next round, or for a worker to begin that.
    const bool has_run = step.rounds_max != 0 && !task.exit_codes.empty();
    return {has_run ? either : unbegun, counts_as};
  }
  const bool has_begun = std::any_of(story_.moments.begin(), story_.moments.end(), [i](const moment& one) {
    return one.step == i && (one.happened == moment::what::started || one.happened == moment::what::item_begun);
  });
  // An array that is retried may have been opened again or not, when only its old items are there.
  if (!has_begun) return {seen.tasks.empty() ? unbegun : either, counts_as};
  const v1::ItemCounts counts = check_counts(i);
  expect(counts.completed() + counts.skipped() < counts.total(), i, "all its items ended well");
  return {v1::TASK_STATE_CANCELED, counts_as};
}

/// Nothing starts too early, or too late.
void rules_model::check_order() {
  const std::size_t count = plan_.steps.size();
  std::vector<bool> has_ended(count, true);  // also those that a retry left alone
  for (const moment& one : story_.moments) {
    if (one.happened == moment::what::ended) has_ended[one.step] = false;
  }
  std::vector<std::uint32_t> lost(count);
  bool is_failing = false;
  bool is_ending = false;
  bool is_cut_short = false;
  const auto may_run = [&](const planned_step& step) {
    if (step.is_finally) return !is_cut_short;
    if (is_ending) return step.trigger == v1::STEP_TRIGGER_ALWAYS && !is_cut_short;
    return !is_failing || runs_after_failure(step);
  };
  for (const auto& [happened, i] : story_.moments) {
    const planned_step& step = plan_.steps[i];
    switch (happened) {
      case moment::what::started:
        for (std::size_t other = 0; other < count; ++other) {
          const bool is_awaited = std::count(step.needs.begin(), step.needs.end(), other) != 0 ||
                                  (step.is_finally && !plan_.steps[other].is_finally);
          expect(!is_awaited || has_ended[other], i, "started before " + random_plan::name(other) + " had ended");
        }
        expect(may_run(step), i, "started although its plan was ending");
        expect(!step.is_array() || !gives_up_with(i, lost[i]), i, "started an item after too many were lost");
        break;
      case moment::what::item_begun:
        break;
      case moment::what::item_lost:
        ++lost[i];
        break;
      case moment::what::ended: {
        has_ended[i] = true;
        expect(!has_ended_with_plan(story_.steps[i]) || !may_run(step), i, "was ended although it might run on");
        expect(!ends_[i].is_cut_short || !may_run(step), i, "should have had another attempt");
        const bool is_strike = ends_[i].counts_as == need::bad && !step.is_finally;
        if (is_strike && plan_.policy == v1::FAILURE_POLICY_FAIL_FAST) is_failing = true;
        break;
      }
      case moment::what::plan_ended:
      case moment::what::canceled:
        is_ending = true;
        break;
      case moment::what::canceled_all:
        is_ending = is_cut_short = true;
        break;
    }
  }
}

void rules_model::check_plan() {
  bool has_bad = false;
  // Those with `fails_plan`. One that was canceled by hand, or stands behind one that failed, may fail it or not.
  bool has_failed_finally = false;
  bool has_unrun_finally = false;
  for (std::size_t i = 0; i < ends_.size(); ++i) {
    if (ends_[i].counts_as != need::bad) continue;
    const bool has_failed = ends_[i].state == v1::TASK_STATE_FAILED;
    if (!plan_.steps[i].is_finally) has_bad = true;
    if (plan_.steps[i].fails_plan) (has_failed ? has_failed_finally : has_unrun_finally) = true;
  }
  v1::PlanState state = has_bad ? v1::PLAN_STATE_FAILED : v1::PLAN_STATE_COMPLETED;
  // Where everything went well all the same, a cancel or a deadline came too late.
  if (story_.was_canceled && has_bad) state = v1::PLAN_STATE_CANCELED;
  if (story_.ended_early == v1::PLAN_END_COMPLETED) state = v1::PLAN_STATE_COMPLETED;
  if (story_.ended_early == v1::PLAN_END_FAILED) state = v1::PLAN_STATE_FAILED;
  if (state == v1::PLAN_STATE_COMPLETED && has_failed_finally) state = v1::PLAN_STATE_FAILED;
  const bool is_either = state == v1::PLAN_STATE_COMPLETED && has_unrun_finally;
  if (story_.state == state || (is_either && story_.state == v1::PLAN_STATE_FAILED)) return;
  objections_.push_back("the plan is " + v1::PlanState_Name(story_.state) + " and should be " +
                        v1::PlanState_Name(state));
}

// ---- retry ----------------------------------------------------------------------------------

bool rules_model::has_completed_with_failures(std::size_t i) const {
  const step_story& seen = story_.steps[i];
  return seen.state == v1::TASK_STATE_COMPLETED && seen.reason != v1::REASON_EXIT_RULE &&
         seen.items.failed() + seen.items.canceled() != 0;
}

bool rules_model::may_be_retried() const {
  for (std::size_t i = 0; i < ends_.size(); ++i) {
    if (has_completed_with_failures(i)) return true;
  }
  return story_.state != v1::PLAN_STATE_COMPLETED;
}

/// What was bad, all that needs it, directly or through others, and `finally`. What has ended the plan is decided
/// again, and so is what did not run because of that. A completed array reruns its failed items and leaves the steps
/// behind it alone; in a completed plan, nothing else runs.
std::vector<rules_model::rerun> rules_model::set_back() const {
  std::vector<rerun> again;
  const auto is_new = [&](std::size_t one) {
    const bool had_completed = story_.steps[one].is_reopened || has_completed_with_failures(one);
    return again[one] == rerun::all || (again[one] == rerun::failed_items && !had_completed);
  };
  for (std::size_t i = 0; i < ends_.size(); ++i) {
    const planned_step& step = plan_.steps[i];
    const bool has_failed_plan =
        step.on_exit == v1::ExitRule::ACTION_FAIL_PLAN && story_.steps[i].reason == v1::REASON_EXIT_RULE;
    const bool is_bad = ends_[i].counts_as == need::bad;
    const bool is_by_itself = is_bad || step.is_finally || step.does == work::plan_end || has_failed_plan ||
                              story_.steps[i].reason == v1::REASON_PLAN_ENDED_EARLY;
    const bool has_new_needs = std::any_of(step.needs.begin(), step.needs.end(), is_new);
    if (story_.state == v1::PLAN_STATE_COMPLETED || (!is_by_itself && !has_new_needs)) {
      const bool is_allowed =
          story_.state != v1::PLAN_STATE_COMPLETED && (step.allows_failure || step.items.may_even_fail);
      again.push_back(has_completed_with_failures(i) && !is_allowed ? rerun::failed_items : rerun::nothing);
    } else {
      const bool keeps_items = step.is_array() && is_bad && !has_new_needs && !step.is_finally;
      again.push_back(keeps_items ? rerun::failed_items : rerun::all);
    }
  }
  return again;
}

plan_story rules_model::retried() const {
  plan_story next;
  next.steps = story_.steps;
  if (story_.state == v1::PLAN_STATE_COMPLETED) next.ended_early = story_.ended_early;
  const std::vector<rerun> again = set_back();
  for (std::size_t i = 0; i < again.size(); ++i) {
    if (again[i] == rerun::nothing) {
      next.steps[i].kept_end = ends_[i];
      continue;
    }
    const planned_step& step = plan_.steps[i];
    next.steps[i] = {};
    if (again[i] == rerun::all) continue;
    next.steps[i].is_reopened = story_.steps[i].is_reopened || has_completed_with_failures(i);
    for (const auto& [index, task] : story_.steps[i].tasks) {
      const bool is_kept = task.has_started && is_good(end_of_attempts(step, task).state);
      next.steps[i].tasks[index] = task;
      if (!is_kept) {
        next.steps[i].tasks[index] = {};
        next.steps[i].tasks[index].was_bad = true;
      }
    }
  }
  return next;
}

}  // namespace hive::test
