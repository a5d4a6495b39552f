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
#include "core/records/record_reader.hpp"
#include "core/records/step_end.hpp"
#include "core/rerun/step_changes.hpp"
#include "core/scope/array_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

using rerun_step = v1::RerunPlanResponse::RerunStep;
using step_indices = std::unordered_map<std::string_view, std::uint32_t>;

constexpr int listed_steps_max = 10'000;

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
  const auto owned = keys_after(tables, table::file_owner, result_owner_bytes(task));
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

class reuse_chooser {
 public:
  reuse_chooser(const table_reader& tables, const stored_plan& earlier, const v1::RerunPlanRequest& request,
                plan_draft& next, std::vector<bool> is_chosen)
      : tables_(tables),
        earlier_(earlier),
        request_(request),
        next_(next),
        is_chosen_(std::move(is_chosen)),
        earlier_indices_(index_by_name(earlier.draft)),
        changes_(tables, earlier, next) {}

  /// Call for each step in order.
  result<rerun_step> decide(std::uint32_t index) {
    v1::PlanStep& step = *next_.steps[index].mutable_step();
    const auto earlier = earlier_indices_.find(step.name());
    rerun_step made;
    made.set_name(step.name());
    std::optional<v1::TaskStatus> status;
    if (earlier != earlier_indices_.end()) {
      made.set_source_task_id(earlier_.spec.first_step_task_id() + earlier->second);
      status = views::read_status(tables_, made.source_task_id());
    }
    std::string why = status ? why_not_reused(index, earlier->second, *status) : "it is new";
    const bool is_only = !request_.only_steps().empty();
    if (is_chosen_[index]) {
      if (auto wrong = is_only ? check_inputs_of(step) : std::nullopt) return *wrong;
      step.set_is_left_out(false);
      made.set_action(rerun_step::ACTION_RUN);
      why = "it was chosen";
    } else if (step.is_left_out()) {
      made.set_action(rerun_step::ACTION_LEAVE_OUT);
      why = "no target needs it";
    } else if (why.empty()) {
      made.set_action(rerun_step::ACTION_REUSE);
      why = "it is unchanged";
      step.mutable_reuse()->set_task_id(made.source_task_id());
      step.mutable_reuse()->set_state(status->state());
      step.mutable_reuse()->set_reason(status->state() == v1::TASK_STATE_COMPLETED ? v1::REASON_REUSED
                                                                                   : status->reason());
    } else if (is_only) {
      made.set_action(rerun_step::ACTION_LEAVE_OUT);
      step.mutable_reuse()->set_state(v1::TASK_STATE_SKIPPED);
      step.mutable_reuse()->set_reason(v1::REASON_NOT_TARGETED);
    } else {
      made.set_action(rerun_step::ACTION_RUN);
    }
    made.set_reason(why);
    actions_.push_back(made.action());
    reasons_.push_back(is_only ? std::move(why) : std::string{});
    return made;
  }

  /// The first reused step that a worker ran and that a running step depends on; empty if there is none. Call this
  /// after the last decide().
  [[nodiscard]] std::string first_reused_input() const {
    std::vector<bool> is_input(actions_.size());
    std::string first;
    for (std::size_t index = actions_.size(); index-- > 0;) {
      const v1::PlanStep& step = next_.steps[index].step();
      if (step.is_finally() || (!is_input[index] && actions_[index] != rerun_step::ACTION_RUN)) continue;
      for (const std::uint32_t need : step.needs()) is_input[need] = true;
      if (step.reuse().state() == v1::TASK_STATE_COMPLETED && !step.needs_no_worker()) first = step.name();
    }
    return first;
  }

 private:
  std::string why_not_reused(std::uint32_t index, std::uint32_t earlier_index, const v1::TaskStatus& status) {
    const v1::PlanStep& step = next_.steps[index].step();
    const v1::PlanStep& old_step = earlier_.draft.steps[earlier_index].step();
    if (request_.all()) return "all steps run";
    if (step.is_finally() || old_step.is_finally()) return "it is a `finally` step";
    for (const std::uint32_t need : step.needs()) {
      if (actions_[need] == rerun_step::ACTION_REUSE) continue;
      return "it needs " + in_quotes(next_.steps[need].step().name()) +
             (actions_[need] == rerun_step::ACTION_RUN ? ", which runs" : ", which is left out");
    }
    if (std::string why = fault_of_outcome(old_step, status); !why.empty()) return why;
    if (has_lost_output(tables_, earlier_.spec.first_step_task_id() + earlier_index, status))
      return "the file store has lost one of its outputs";
    if (need_names(next_, index) != need_names(earlier_.draft, earlier_index)) return "its needs have changed";
    return changes_.find(earlier_index, status, index);
  }

  /// A step that runs alone must find all its inputs.
  [[nodiscard]] std::optional<error> check_inputs_of(const v1::PlanStep& step) const {
    for (const std::uint32_t need : step.needs()) {
      if (actions_[need] != rerun_step::ACTION_LEAVE_OUT) continue;
      return error{errc::failed_precondition,
                   "step " + in_quotes(step.name()) + " needs " + in_quotes(next_.steps[need].step().name()) +
                       ", which cannot be reused because " + reasons_[need] + "; choose that step too",
                   "only_steps"};
    }
    return std::nullopt;
  }

  const table_reader& tables_;
  const stored_plan& earlier_;
  const v1::RerunPlanRequest& request_;
  plan_draft& next_;
  std::vector<bool> is_chosen_;
  step_indices earlier_indices_;
  step_changes changes_;
  std::vector<rerun_step::Action> actions_;
  std::vector<std::string> reasons_;  // only with only_steps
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
                                           const core_limits& limits) {
  v1::BeginPlan& begin = next.begin;
  if (begin.has_documents()) {
    auto linked = link_definitions(tables, *begin.mutable_documents(), begin.document().arguments(), limits);
    if (!linked) return linked.failure();
  }
  auto is_chosen = find_chosen(request, next);
  if (!is_chosen) return is_chosen.failure();
  reuse_chooser chooser{tables, earlier, request, next, *std::move(is_chosen)};
  v1::RerunPlanResponse response;
  for (std::uint32_t index = 0; index < next.steps.size(); ++index) {
    auto step = chooser.decide(index);
    if (!step) return step.failure();
    add_to_response(*std::move(step), response);
  }
  if (request.from_steps().empty() && has_run_finally(tables, earlier)) {
    if (const std::string reused = chooser.first_reused_input(); !reused.empty())
      response.add_warnings(set_up_warning(earlier.id, reused));
  }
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
