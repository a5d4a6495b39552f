#include "core/requests/plan_resolution.hpp"

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/json_scanner.hpp"
#include "core/files/result_files.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/resolvable_steps.hpp"
#include "core/scope/step_references.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t later_edges_max = 50'000;

error plan_refusal(std::string why) { return {errc::failed_precondition, std::move(why), {}}; }

/// Whether a retry of the plan decides anew on this step, which has done nothing.
bool was_held_back(const v1::TaskStatus& step) {
  if (end_of(step) != need_end::bad) return false;
  const bool may_be_unstarted = step.state() == v1::TASK_STATE_CANCELED || step.reason() == v1::REASON_BAD_EXPRESSION;
  return step.state() == v1::TASK_STATE_SKIPPED || (may_be_unstarted && step.attempt() == 0);
}

/// Refuses if a step behind this one has acted on its outcome, or would miss its files.
std::optional<error> check_later_steps(const context& on, const plan_record& plan, std::uint32_t index,
                                       const std::string& name) {
  if (reads_files_of(plan.spec, name)) return plan_refusal("the plan's result needs the files of step " + name);
  std::set<std::uint32_t> waiting{index};  // a step has a higher index than its needs, so none is visited twice
  std::vector<std::uint32_t> dependents;
  std::uint32_t edges_left = later_edges_max;
  // Without rules, no step has templates, or runs behind a failed one.
  const bool must_look =
      plan.status.has_rules() || require_step(on, step_task(plan, index)).reason() == v1::REASON_RESOLVED;
  while (must_look && !waiting.empty()) {
    const std::uint32_t at = waiting.extract(waiting.begin()).value();
    if (at != index) {
      const v1::PlanStep step = require_plan_step(on, plan.id, at);
      if (step.is_left_out()) continue;
      if (!was_held_back(require_step(on, step_task(plan, at))))
        return plan_refusal("step " + step.name() + " depends on how step " + name + " has ended");
      if (reads_files_of(views::read_spec(on.tables, step_task(plan, at).value).value(), step, name))
        return plan_refusal("step " + step.name() + " needs the files of step " + name + ", which a result lacks");
    }
    if (read_dependents(on, plan, {at}, edges_left, dependents))
      return plan_refusal("more than " + std::to_string(later_edges_max) + " dependencies follow step " + name);
    edges_left -= static_cast<std::uint32_t>(dependents.size());
    waiting.insert(dependents.begin(), dependents.end());
  }
  return std::nullopt;
}

/// Until a plan has ended, it cannot take back what it has told other steps.
bool may_have_passed_on(const context& on, const plan_record& plan, std::uint32_t index) {
  std::vector<std::uint32_t> dependents;
  return !is_releasing(plan.status.state()) || plan.status.is_finishing() ||
         plan.status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED || read_dependents(on, plan, {index}, 0, dependents);
}

/// The result of a command that has printed this JSON value, or the text of this JSON string.
std::string as_process_result(std::string_view json) {
  json.remove_prefix(skip_json_space(json, 0));
  const std::string printed =
      json.starts_with('"') ? json_string_value(json.substr(0, json.rfind('"') + 1)) : std::string{json};
  std::string result = R"({"exit_code":0,"signal":null,"stderr":"","stdout":)";
  append_json_string(printed, result);
  return result + R"(,"truncated":false,"stdout_truncated":false,"stdout_bytes":)" + std::to_string(printed.size()) +
         R"(,"stderr_bytes":0,"duration_ms":0})";
}

void complete_failed_step(context& on, plan_record& plan, v1::TaskStatus& step, const v1::ResolveStepRequest& command) {
  const task_id id = step_task(plan, step.step_index());
  emit_task(on, event_name::task_resolved, id, step, {.message = user_text("step " + command.step() + " completed")});
  count_final_step(on, plan, step, /*is_revived=*/true);
  keep_last_attempt(on, step);
  transition(on, id, step, v1::TASK_STATE_BLOCKED, v1::REASON_UPDATED_BY_CLIENT);  // this reason spares its journal
  if (require_spec_without_payload(on, id).type() == "process") {
    put_result(on, id, step, as_process_result(command.result()), "application/vnd.hive.process-result+json");
  } else {
    put_result(on, id, step, command.result(), "application/json");
  }
  put_result_files(on, id, step, {});
  const std::string note = (on.by.empty() ? "resolved" : "resolved by " + std::string{on.by}) +
                           (step.has_journal() ? ", which skipped the rest of this workflow" : "");
  const stored_text by = on.by.empty() && !step.has_journal() ? stored_text{} : hive_text(note, "resolved");
  end_step(on, plan, step.step_index(), step, {v1::TASK_STATE_COMPLETED, v1::REASON_RESOLVED, by});
  note_path(plan, ended_from(step));
  store_plan(on, plan);
}

/// Retries a plan that has ended. Returns why it has not, if so. A retry must not repeat other work that may have had
/// its effect.
std::string continue_ended_plan(context& on, plan_record& plan) {
  const bool is_sub_plan = plan.spec.parent_step_id() != 0;
  const std::string retry =
      "hivectl plan retry " + to_string(is_sub_plan ? plan_id{plan.spec.root_plan_id()} : plan.id);
  if (plan.status.state() == v1::PLAN_STATE_CANCELED) return "it was canceled; use " + retry;
  if (plan.status.steps_failed() + plan.status.steps_canceled() != 0)
    return "other steps have failed or were canceled; resolve those, or run them again with " + retry;
  if (is_sub_plan) return "it is a sub-plan; use " + retry;
  return control_plan(on, plan, v1::ControlPlan::ACTION_RETRY, {}).status().message();
}

}  // namespace

v1::Outcome resolve_plan_step(context& on, const v1::TaskStatus& parent, const v1::ResolveStepRequest& command) {
  const plan_id id{command.task_id()};
  const std::string& name = command.step();
  auto plan = load_plan(on, id);
  if (!plan || is_hidden(*plan)) return refuse(no_such_plan(id));
  if (!command.fail().empty()) return refuse(invalid("fail", "is not for a plan: cancel a step that keeps trying"));
  const bool may_exist = name.size() <= on.state.limits.name_bytes_max;
  const auto row = may_exist ? on.tables.get(table::plan_step_name, step_name_key(id, name)) : std::nullopt;
  if (!row) return refuse(errc::not_found, "the plan has no step " + in_quotes(name), "step");
  const std::uint32_t index = read_u32(*row, 0);
  v1::TaskStatus step = require_step(on, step_task(*plan, index));
  if (const auto refused = check_resolvable(require_plan_step(on, id, index), step)) return refuse(*refused);
  if (plan->status.state() == v1::PLAN_STATE_COMPLETED) return refuse(plan_refusal("the plan is completed"));
  const bool has_ended = is_final(plan->status.state());
  if (!has_ended && may_have_passed_on(on, *plan, index))
    return refuse(plan_refusal("other steps have seen step " + name + " end: resolve it when the plan has ended"));
  if (const auto replaced = check_journal_retry(on, id, parent)) return refuse(*replaced);
  if (const auto refused = check_later_steps(on, *plan, index, name)) return refuse(*refused);

  complete_failed_step(on, *plan, step, command);
  const std::string obstacle = has_ended ? continue_ended_plan(on, *plan) : "";
  v1::Outcome outcome = accept(id, load_status(on, id).value());
  if (!obstacle.empty()) outcome.set_warning("the plan has not continued: " + obstacle);
  *outcome.mutable_journal()->mutable_entry()->mutable_key() = make_journal_key(v1::JournalKey::KIND_STEP, name, 1);
  return outcome;
}

}  // namespace hive::core
