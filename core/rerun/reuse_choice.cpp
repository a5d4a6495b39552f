#include "core/rerun/reuse_choice.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/nearest_name.hpp"
#include "core/plan_documents/linking.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/hold_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/step_end.hpp"
#include "core/rerun/earlier_uploads.hpp"
#include "core/rerun/edited_needs.hpp"
#include "core/rerun/guarded_steps.hpp"
#include "core/rerun/input_readers.hpp"
#include "core/rerun/kept_approvals.hpp"
#include "core/rerun/other_sources.hpp"
#include "core/rerun/stale_inputs.hpp"
#include "core/rerun/step_changes.hpp"
#include "core/rerun/unseen_work.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/nested_approvals.hpp"
#include "core/scope/nested_work.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

using rerun_step = v1::RerunPlanResponse::RerunStep;
using step_indices = std::unordered_map<std::string_view, std::uint32_t>;

constexpr int listed_steps_max = 10'000;
constexpr std::int64_t guard_work_max = 100'000'000;  // needs that are followed for all approvals together
constexpr std::int64_t guard_rounds_max = 20;

step_indices index_by_name(const plan_draft& plan) {
  step_indices indices;
  for (std::uint32_t index = 0; index < plan.steps.size(); ++index)
    indices.emplace(plan.steps[index].step().name(), index);
  return indices;
}

/// By index, the steps that the request names.
result<std::vector<bool>> find_chosen(const v1::RerunPlanRequest& request, const plan_draft& plan) {
  const bool is_only = !request.only_steps().empty();
  const auto& names = is_only ? request.only_steps() : request.from_steps();
  const step_indices indices = index_by_name(plan);
  std::vector<bool> is_chosen(plan.steps.size());
  for (int i = 0; i < names.size(); ++i) {
    const auto found = indices.find(names[i]);
    if (found != indices.end()) {
      is_chosen[found->second] = true;
      continue;
    }
    std::vector<std::string> known;
    for (std::size_t at = 0; at < std::min<std::size_t>(plan.steps.size(), listed_steps_max); ++at)
      known.push_back(plan.steps[at].step().name());
    return invalid_field((is_only ? "only_steps" : "from_steps") + index_path(i),
                         "there is no step " + in_quotes(names[i]) + did_you_mean(names[i], known));
  }
  return is_chosen;
}

std::set<std::string_view> need_names(const plan_draft& plan, std::uint32_t index) {
  std::set<std::string_view> names;
  for (const std::uint32_t need : plan.steps[index].step().needs()) names.insert(plan.steps[need].step().name());
  return names;
}

/// A worker gets its inputs in the plan's order, so that order counts, as it does for the cache.
bool have_same_needs(const plan_draft& earlier, std::uint32_t earlier_index, const plan_draft& next,
                     std::uint32_t index) {
  const v1::PlanStep& step = next.steps[index].step();
  if (step.needs_no_worker() || step.sub_plan() != 0)
    return need_names(earlier, earlier_index) == need_names(next, index);
  const auto& old_needs = earlier.steps[earlier_index].step().needs();
  return std::equal(old_needs.begin(), old_needs.end(), step.needs().begin(), step.needs().end(),
                    [&](std::uint32_t was, std::uint32_t is) {
                      return earlier.steps[was].step().name() == next.steps[is].step().name();
                    });
}

/// Why the way in which a step ended cannot be reused; empty if it can.
std::string fault_of_outcome(const v1::PlanStep& step, const v1::TaskStatus& status) {
  const bool has_not_run = status.state() == v1::TASK_STATE_SKIPPED &&
                           (end_of(status) == need_end::bad || status.reason() == v1::REASON_NOT_TARGETED);
  if (has_not_run || status.reason() == v1::REASON_PLAN_ENDED_EARLY) return "it did not run";
  if (end_of(status) == need_end::bad) return status.state() == v1::TASK_STATE_FAILED ? "it failed" : "it was canceled";
  const bool has_ending_exit = std::any_of(step.on_exit().begin(), step.on_exit().end(), [](const v1::ExitRule& rule) {
    return rule.action() == v1::ExitRule::ACTION_COMPLETE_PLAN || rule.action() == v1::ExitRule::ACTION_FAIL_PLAN;
  });
  const bool may_have_ended_plan =
      status.state() != v1::TASK_STATE_SKIPPED &&
      (step.ends_plan() != v1::PLAN_END_UNSPECIFIED || (has_ending_exit && status.reason() == v1::REASON_EXIT_RULE));
  return may_have_ended_plan ? "it can end the plan" : "";
}

bool has_lost_file(const table_reader& tables, std::uint64_t task) {
  const auto owned = keys_after(tables, table::file_owner, owner_of_row(table::task_result, key{}.u64(task)));
  return std::any_of(owned.begin(), owned.end(), [&](const std::string& hash) {
    const auto tree = read_tree(tables, hash);
    return tree && tree->pieces_missing() != 0;
  });
}

/// Whether the store has lost a piece of a file in the result of the step, or of one of its items.
bool has_lost_output(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status) {
  if (read_file_ledger(tables).totals().pieces_damaged() == 0) return false;
  const std::uint32_t items = status.array_id() == 0 ? 0 : read_array(tables, status.array_id()).next();
  for (std::uint32_t index = 0; index < items; ++index) {
    if (has_lost_file(tables, status.array_id() + index)) return true;
  }
  return has_lost_file(tables, task);
}

bool is_single_approval(const v1::PlannedStep& planned) {
  return planned.step().wait().is_approval() && !planned.task().has_fan_out();
}

void note_lost_dependents(const plan_draft& earlier, const plan_draft& next, std::vector<step_fate>& fates) {
  const step_indices indices = index_by_name(next);
  for (std::uint32_t index = 0; index < earlier.steps.size(); ++index) {
    const std::string& name = earlier.steps[index].step().name();
    const auto same = indices.find(name);
    const auto needs_now = same == indices.end() ? std::set<std::string_view>{} : need_names(next, same->second);
    for (const std::string_view need : need_names(earlier, index)) {
      const auto needed = indices.find(need);
      if (needed != indices.end() && !needs_now.contains(need)) fates[needed->second].lost_dependent = name;
    }
  }
}

/// A step of the new plan, beside the earlier step of its name. The defaults are those of a new step.
struct step_choice {
  task_id source;  // the earlier step, which the next five fields describe
  std::uint32_t earlier_index = 0;
  v1::TaskState state = v1::TASK_STATE_UNSPECIFIED;
  v1::Reason reason = v1::REASON_UNSPECIFIED;
  bool was_retried = false;
  bool has_succeeded = false;  // or has failed, and was allowed to
  bool is_changed = true;
  bool is_stale = false;
  bool needs_same_inputs = false;      // it is reused only if no external input has changed
  bool has_unchecked_inputs = false;   // only `only_steps` lets it be reused, since it may have read other data
  bool is_kept = false;                // an approval that is reused only because the request says so
  std::string obstacle = "it is new";  // why it cannot be reused, even if all its needs are
  rerun_step::Action action = rerun_step::ACTION_RUN;
};

class reuse_chooser {
 public:
  reuse_chooser(const table_reader& tables, const stored_plan& earlier, const v1::RerunPlanRequest& request,
                plan_draft& next, std::vector<bool> is_chosen, std::string_view caller)
      : tables_(tables),
        earlier_(earlier),
        request_(request),
        next_(next),
        caller_(caller),
        is_chosen_(std::move(is_chosen)),
        reads_inputs_(find_input_readers(tables, earlier, next)),
        reads_new_inputs_(find_new_input_readers(tables, earlier, next)),
        changes_(tables, earlier, next),
        approvals_(next.begin.documents(), [](const v1::PlannedStep& one) { return one.step().wait().is_approval(); }),
        steps_(next.steps.size()) {}

  /// Chooses an action for each step.
  result<void> choose() {
    const step_indices earlier_indices = index_by_name(earlier_.draft);
    for (std::uint32_t index = 0; index < steps_.size(); ++index) {
      const auto earlier = earlier_indices.find(next_.steps[index].step().name());
      if (earlier != earlier_indices.end()) compare(index, earlier->second);
    }
    auto chosen = choose_actions();
    return chosen ? note_effects_of_inputs() : chosen;
  }

  /// Writes the choice into the step. Call this after choose(), for each step in order.
  result<rerun_step> apply(std::uint32_t index) {
    const step_choice& choice = steps_[index];
    v1::PlanStep& step = *next_.steps[index].mutable_step();
    rerun_step made;
    made.set_name(step.name());
    made.set_action(choice.action);
    made.set_reason(reason_for(index));
    made.set_source_task_id(choice.source.value);
    if (is_chosen_[index]) {
      if (auto wrong = request_.only_steps().empty() ? std::nullopt : check_inputs_of(step)) return *wrong;
      step.set_is_left_out(false);
      if (auto wrong = step.sub_plan() == 0 ? std::nullopt : carry_answer(index, made)) return *wrong;
    } else if (choice.action == rerun_step::ACTION_REUSE) {
      step.mutable_reuse()->set_task_id(choice.source.value);
      step.mutable_reuse()->set_state(choice.state);
      step.mutable_reuse()->set_needs_same_inputs(choice.needs_same_inputs);
      step.mutable_reuse()->set_has_unchecked_inputs(choice.has_unchecked_inputs);
      step.mutable_reuse()->set_reason(choice.state == v1::TASK_STATE_COMPLETED ? v1::REASON_REUSED : choice.reason);
    } else if (choice.action == rerun_step::ACTION_RUN) {
      if (auto wrong = carry_answer(index, made)) return *wrong;
    } else if (!step.is_left_out()) {
      step.mutable_reuse()->set_state(v1::TASK_STATE_SKIPPED);
      step.mutable_reuse()->set_reason(v1::REASON_NOT_TARGETED);
    }
    return made;
  }

  /// The first reused step that a worker ran and that a running step depends on; empty if there is none. Call this
  /// after the last apply().
  [[nodiscard]] std::string first_reused_input() const {
    std::vector<bool> is_input(steps_.size());
    std::string first;
    for (std::size_t index = steps_.size(); index-- > 0;) {
      const v1::PlanStep& step = next_.steps[index].step();
      if (step.is_finally() || (!is_input[index] && steps_[index].action != rerun_step::ACTION_RUN)) continue;
      for (const std::uint32_t need : step.needs()) is_input[need] = true;
      if (step.reuse().state() == v1::TASK_STATE_COMPLETED && !step.needs_no_worker()) first = step.name();
    }
    return first;
  }

 private:
  /// An approval that is asked again makes more steps run, which others may guard.
  result<void> choose_actions() {
    for (std::int64_t work_left = guard_work_max;; work_left -= guard_work_max / guard_rounds_max) {
      for (std::uint32_t index = 0; index < steps_.size(); ++index) steps_[index].action = action_for(index);
      const result<bool> asks_more = review_approvals(work_left);
      if (!asks_more) return asks_more.failure();
      if (!*asks_more) return {};
    }
  }

  /// Only the new plan will know whether an external input has changed, so this also chooses for that case.
  result<void> note_effects_of_inputs() {
    if (!next_.steps.front().step().takes_fingerprints() || !request_.only_steps().empty()) return {};
    std::vector<step_choice> if_same = steps_;
    for (std::size_t index = 0; index < steps_.size(); ++index) {
      if (!reads_inputs_[index]) continue;
      steps_[index].is_changed = true;
      steps_[index].obstacle = "an external input has changed";
    }
    auto chosen = choose_actions();
    for (std::size_t index = 0; index < steps_.size(); ++index)
      if_same[index].needs_same_inputs = steps_[index].action != if_same[index].action;
    steps_ = std::move(if_same);
    return chosen;
  }

  /// Why the new plan's fingerprints cannot show that the earlier step has read today's data; empty if they can.
  [[nodiscard]] std::string fault_of_inputs(std::uint32_t index, const v1::TaskStatus& earlier) const {
    // `earlier_` has its steps without their reuse.
    const auto stored = earlier.reused_task_id() == 0
                            ? std::nullopt
                            : views::read_step(tables_, earlier_.id.value, steps_[index].earlier_index);
    if (stored && stored->reuse().has_unchecked_inputs()) return "an external input may have changed since it ran";
    if (reads_inputs_[index] && earlier.reused_task_id() != 0 && earlier_.status.fingerprints().has_changes())
      return "an external input has changed since it ran";
    if (next_.steps[index].step().sub_plan() != 0 && has_inner_fingerprints(tables_, steps_[index].source))
      return "its sub-plan checks external inputs of its own";
    return {};
  }

  void compare(std::uint32_t index, std::uint32_t earlier_index) {
    const task_id source{earlier_.spec.first_step_task_id() + earlier_index};
    const auto status = views::read_status(tables_, source.value);
    if (!status) return;
    const v1::PlanStep& old_step = earlier_.draft.steps[earlier_index].step();
    step_choice& choice = steps_[index];
    choice.source = source;
    choice.earlier_index = earlier_index;
    choice.state = status->state();
    choice.reason = status->reason();
    choice.was_retried = status->has_rerun();
    choice.has_succeeded = end_of(*status) == need_end::good;
    if (request_.all()) return;
    const bool has_same_needs = have_same_needs(earlier_.draft, earlier_index, next_, index);
    std::string change = has_same_needs ? changes_.find(earlier_index, index) : "its needs have changed";
    if (change.empty() && reads_new_inputs_[index] && request_.only_steps().empty())
      change = "it has a new external input";
    choice.is_changed = !change.empty();
    choice.is_stale = has_stale_inputs(tables_, source, *status);
    std::string& why = choice.obstacle = fault_of_outcome(old_step, *status);
    if (old_step.is_finally() || next_.steps[index].step().is_finally()) why = "it is a `finally` step";
    if (why.empty() && has_lost_output(tables_, source.value, *status))
      why = "the file store has lost one of its outputs";
    if (why.empty()) why = change;
    if (why.empty() && request_.only_steps().empty()) {
      why = fault_of_inputs(index, *status);
    } else if (why.empty()) {
      choice.has_unchecked_inputs = reads_new_inputs_[index] || !fault_of_inputs(index, *status).empty();
    }
    if (why.empty() && choice.is_stale) why = "a retry has changed its inputs since it ran";
    if (why.empty() && old_step.sub_plan() != 0 && has_stale_sub_plan(tables_, source))
      why = "a retry has changed the inputs of a step in its sub-plan";
  }

  [[nodiscard]] std::optional<std::uint32_t> first_need_not_reused(std::uint32_t index) const {
    for (const std::uint32_t need : next_.steps[index].step().needs()) {
      if (steps_[need].action != rerun_step::ACTION_REUSE) return need;
    }
    return std::nullopt;
  }

  [[nodiscard]] rerun_step::Action action_for(std::uint32_t index) const {
    if (is_chosen_[index] || next_.steps[index].step().takes_fingerprints()) return rerun_step::ACTION_RUN;
    if (next_.steps[index].step().is_left_out()) return rerun_step::ACTION_LEAVE_OUT;
    if (!request_.all() && steps_[index].obstacle.empty() && !first_need_not_reused(index))
      return rerun_step::ACTION_REUSE;
    return request_.only_steps().empty() ? rerun_step::ACTION_RUN : rerun_step::ACTION_LEAVE_OUT;
  }

  [[nodiscard]] std::string reason_for(std::uint32_t index) const {
    const step_choice& choice = steps_[index];
    const v1::PlanStep& step = next_.steps[index].step();
    if (is_chosen_[index]) return "it was chosen";
    if (step.takes_fingerprints()) return "it checks the external inputs";
    if (choice.needs_same_inputs) return "it runs only if an external input has changed";
    if (step.is_left_out()) return "no target needs it";
    if (choice.action == rerun_step::ACTION_REUSE) return choice.is_kept ? "its approval is kept" : "it is unchanged";
    if (!choice.source.is_set()) return choice.obstacle;
    if (request_.all()) return "all steps run";
    const auto need = step.is_finally() ? std::nullopt : first_need_not_reused(index);
    if (!need) return choice.obstacle;
    return "it needs " + in_quotes(next_.steps[*need].step().name()) +
           (steps_[*need].action == rerun_step::ACTION_RUN ? ", which runs" : ", which is left out");
  }

  /// A step that is left out counts like one that runs, because a later rerun compares only with this plan.
  [[nodiscard]] std::vector<step_fate> list_fates() const {
    std::vector<step_fate> fates(steps_.size());
    for (std::uint32_t index = 0; index < steps_.size(); ++index) {
      const step_choice& choice = steps_[index];
      const v1::PlanStep& step = next_.steps[index].step();
      const bool is_newly_targeted =
          earlier_.draft.steps[choice.earlier_index].step().is_left_out() && (is_chosen_[index] || !step.is_left_out());
      step_fate& fate = fates[index];
      fate.is_reused = choice.action == rerun_step::ACTION_REUSE;
      fate.is_changed = choice.is_changed || is_newly_targeted || changes_.has_moved(choice.earlier_index, index) ||
                        (!fate.is_reused && changes_.may_differ(choice.earlier_index, index));
      fate.has_new_result = !fate.is_reused && choice.has_succeeded && !step.has_wait();
      for (const std::uint32_t need : step.needs()) {
        if (choice.is_stale && steps_[need].was_retried) fates[need].has_new_result = true;
      }
    }
    note_lost_dependents(earlier_.draft, next_, fates);
    return fates;
  }

  /// Returns true if an approval that was to be reused has to be asked again.
  result<bool> review_approvals(std::int64_t& work_left) {
    std::optional<guarded_steps> guarded;
    bool asks_more = false;
    for (std::uint32_t index = 0; index < steps_.size(); ++index) {
      step_choice& choice = steps_[index];
      const bool was_asked = choice.state != v1::TASK_STATE_SKIPPED || choice.reason == v1::REASON_NOT_APPROVED;
      if (choice.action != rerun_step::ACTION_REUSE || !was_asked || !approvals_.finds_in(next_.steps[index])) continue;
      if (!guarded) guarded.emplace(next_, list_fates(), work_left);
      std::string why = guarded->find_change(index);
      if (why.empty()) continue;
      choice.is_kept = request_.keep_approvals() && choice.state == v1::TASK_STATE_COMPLETED;
      if (!choice.is_kept) {
        choice.obstacle = std::move(why);
        asks_more = true;
      } else if (auto refused =
                     check_may_keep(next_.begin.documents(), next_.steps[index], caller_, request_.caller())) {
        return *refused;
      }
    }
    return asks_more;
  }

  /// A kept approval that cannot be reused gets its earlier answer in advance. It still waits for its needs.
  std::optional<error> carry_answer(std::uint32_t index, rerun_step& made) {
    const step_choice& choice = steps_[index];
    v1::PlannedStep& planned = next_.steps[index];
    if (!request_.keep_approvals() || !choice.source.is_set() || !approvals_.finds_in(planned)) return std::nullopt;
    const v1::PlannedStep& old = earlier_.draft.steps[choice.earlier_index];
    if (!is_single_approval(planned)) return carry_nested_answers(choice.source, old, planned, made);
    if (choice.state != v1::TASK_STATE_COMPLETED || !is_single_approval(old)) return std::nullopt;
    auto answer = kept_answer(tables_, choice.source, caller_);
    if (!answer) return std::nullopt;
    if (auto refused = check_may_keep({}, old, caller_, request_.caller())) return refused;
    if (auto refused = check_may_keep({}, planned, caller_, request_.caller())) return refused;
    *planned.mutable_step()->mutable_early_answer() = *std::move(answer);
    made.set_reason(made.reason() + "; its approval is kept");
    return std::nullopt;
  }

  std::optional<error> carry_nested_answers(task_id source, const v1::PlannedStep& old, v1::PlannedStep& planned,
                                            rerun_step& made) const {
    const auto may_have_answer = [](task_id, const v1::TaskStatus& part) {
      return part.state() == v1::TASK_STATE_COMPLETED &&
             (part.reason() == v1::REASON_UPDATED_BY_CLIENT || part.reason() == v1::REASON_REUSED);
    };
    if (planned.step().has_repeat() || !has_task_within(tables_, source, may_have_answer)) return std::nullopt;
    if (auto refused = check_may_keep(earlier_.draft.begin.documents(), old, caller_, request_.caller()))
      return refused;
    if (auto refused = check_may_keep(next_.begin.documents(), planned, caller_, request_.caller())) return refused;
    keep_nested_approvals(*planned.mutable_step(), caller_);
    made.set_reason(made.reason() + "; its approvals are kept");
    return std::nullopt;
  }

  /// A step that runs alone must find all its inputs.
  [[nodiscard]] std::optional<error> check_inputs_of(const v1::PlanStep& step) const {
    for (const std::uint32_t need : step.needs()) {
      if (steps_[need].action != rerun_step::ACTION_LEAVE_OUT) continue;
      return error{errc::failed_precondition,
                   "step " + in_quotes(step.name()) + " needs " + in_quotes(next_.steps[need].step().name()) +
                       ", which cannot be reused because " + reason_for(need) + "; choose that step too",
                   "only_steps"};
    }
    return std::nullopt;
  }

  const table_reader& tables_;
  const stored_plan& earlier_;
  const v1::RerunPlanRequest& request_;
  plan_draft& next_;
  std::string_view caller_;
  std::vector<bool> is_chosen_;
  std::vector<bool> reads_inputs_;
  std::vector<bool> reads_new_inputs_;
  step_changes changes_;
  step_search approvals_;
  std::vector<step_choice> steps_;
};

void add_to_response(rerun_step step, v1::RerunPlanResponse& response) {
  if (step.action() == rerun_step::ACTION_REUSE) response.set_reused_count(response.reused_count() + 1);
  if (step.action() == rerun_step::ACTION_RUN) response.set_run_count(response.run_count() + 1);
  if (step.action() == rerun_step::ACTION_LEAVE_OUT) response.set_left_out_count(response.left_out_count() + 1);
  if (response.steps_size() < listed_steps_max) {
    *response.add_steps() = std::move(step);
  } else {
    response.set_steps_omitted(response.steps_omitted() + 1);
  }
}

bool has_run_finally(const table_reader& tables, const stored_plan& plan) {
  for (std::uint32_t index = 0; index < plan.draft.steps.size(); ++index) {
    if (!plan.draft.steps[index].step().is_finally()) continue;
    const auto status = views::read_status(tables, plan.spec.first_step_task_id() + index);
    if (status && status->state() != v1::TASK_STATE_SKIPPED) return true;
  }
  return false;
}

/// A plan does not say what its `finally` steps undo, and repeating a successful step unasked could do harm.
std::string set_up_warning(plan_id earlier, const std::string& reused) {
  return "the `finally` steps have run. If they removed what a reused step such as " + in_quotes(reused) +
         " set up, rerun from that step: hivectl plan rerun " + hive::to_string(earlier) + " --from " + reused;
}

/// The result and the outputs may name steps that are left out. They stay in the documents, for a later rerun.
void set_result_aside(v1::BeginPlan& begin) {
  v1::PlanDocument& head = *begin.mutable_document();
  if (head.result().empty() && head.outputs().empty()) return;
  v1::PlanDocument& kept = *begin.mutable_documents()->mutable_head();
  kept.set_result(head.result());
  *kept.mutable_outputs() = head.outputs();
  head.clear_result();
  head.clear_outputs();
}

}  // namespace

result<void> check_rerun_request(const v1::RerunPlanRequest& request) {
  const int ways = (request.from_steps().empty() ? 0 : 1) + (request.only_steps().empty() ? 0 : 1) +
                   (request.failed() ? 1 : 0) + (request.all() ? 1 : 0);
  if (ways == 1) return {};
  return invalid_field("from_steps", "choose exactly one of from_steps, only_steps, failed and all");
}

result<v1::RerunPlanResponse> choose_reuse(const table_reader& tables, const stored_plan& earlier,
                                           const v1::RerunPlanRequest& request, plan_draft& next,
                                           const core_limits& limits, std::string_view caller) {
  v1::BeginPlan& begin = next.begin;
  if (begin.has_documents()) {
    auto linked = link_definitions(tables, *begin.mutable_documents(), begin.document().arguments(), limits);
    if (!linked) return linked.failure();
  }
  if (auto renewed = renew_fingerprint_step(tables, earlier, next, limits); !renewed) return renewed.failure();
  const auto is_chosen = find_chosen(request, next);
  if (!is_chosen) return is_chosen.failure();
  reuse_chooser chooser{tables, earlier, request, next, *is_chosen, caller};
  if (auto chosen = chooser.choose(); !chosen) return chosen.failure();
  v1::RerunPlanResponse response;
  for (std::uint32_t index = 0; index < next.steps.size(); ++index) {
    auto step = chooser.apply(index);
    if (!step) return step.failure();
    add_to_response(*std::move(step), response);
  }
  if (std::string line = warn_of_unseen_work(next, *is_chosen); !line.empty()) response.add_warnings(std::move(line));
  const char* option = request.only_steps().empty() ? "--from" : "--only";
  if (earlier.status.tracks_lineage()) {
    if (auto line = separate_keys_after_edits(earlier, next); !line.empty()) response.add_warnings(std::move(line));
    if (auto line = warn_of_other_sources(tables, next, option); !line.empty()) response.add_warnings(std::move(line));
  }
  if (request.from_steps().empty() && has_run_finally(tables, earlier)) {
    if (const std::string reused = chooser.first_reused_input(); !reused.empty())
      response.add_warnings(set_up_warning(earlier.id, reused));
  }
  warn_of_earlier_uploads(next, request, response);
  begin.set_rerun_of_plan_id(earlier.id.value);
  // A step that was asked to run must not take its result from the cache instead.
  v1::PlanDocument& head = *begin.mutable_document();
  head.mutable_no_cache()->MergeFrom(request.from_steps());
  head.mutable_no_cache()->MergeFrom(request.only_steps());
  if (request.all()) head.add_no_cache("*");
  if (!request.only_steps().empty() && response.left_out_count() != 0) set_result_aside(begin);
  return response;
}

}  // namespace hive::core
