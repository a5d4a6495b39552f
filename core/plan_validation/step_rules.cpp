#include "core/plan_validation/step_rules.hpp"

#include <algorithm>
#include <bitset>
#include <string>

#include "core/validation/limits.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t expression_bytes_max = 4096;
constexpr std::uint32_t exit_code_max = 255;
constexpr std::uint32_t rounds_max = 10'000;
constexpr int approvers_max = 100;
constexpr std::uint64_t approver_bytes_max = 256;
constexpr std::uint64_t signal_bytes_max = 128;

std::optional<error> check_wait(const v1::StepWait& wait, const std::string& path) {
  const int kinds = (wait.duration_ms() != 0 ? 1 : 0) + (wait.until_unix_ms() != 0 ? 1 : 0) +
                    (wait.until_cron().empty() ? 0 : 1) + (wait.is_approval() ? 1 : 0) +
                    (wait.signal().empty() ? 0 : 1);
  if (kinds != 1) return invalid(path, "needs exactly one of a duration, a time, a cron line, an approval or a signal");
  if (auto checked = check_duration(wait.duration_ms(), path + ".duration_ms"); !checked) return checked.failure();
  if (wait.until_unix_ms() < 0) return invalid(path + ".until_unix_ms", "is negative");
  if (auto checked = check_duration(wait.timeout_ms(), path + ".timeout_ms"); !checked) return checked.failure();
  const bool has_timeout = wait.timeout_ms() != 0 || wait.on_timeout() != v1::ON_LIMIT_UNSPECIFIED;
  if (!wait.signal().empty()) {
    if (auto named = check_name(wait.signal(), signal_bytes_max, path + ".signal"); !named) return named.failure();
    if (wait.signal().find('#') != std::string::npos || wait.signal().find("${{") != std::string::npos)
      return invalid(path + ".signal", "cannot contain '#' or an expression");
  } else if (has_timeout && !wait.is_approval())
    return invalid(path + ".timeout_ms", "applies only to approvals and signals");
  if (!wait.approvers().empty() && !wait.is_approval())
    return invalid(path + ".approvers", "applies only to approvals");
  if (wait.allows_early_answer() && !wait.is_approval())
    return invalid(path + ".allows_early_answer", "applies only to approvals");
  if (!wait.time_zone().empty() && wait.until_cron().empty())
    return invalid(path + ".time_zone", "applies only to a cron line");
  if (wait.approvers_size() > approvers_max) return invalid(path + ".approvers", "at most 100 approvers are allowed");
  for (int i = 0; i < wait.approvers_size(); ++i) {
    auto checked = check_name(wait.approvers(i), approver_bytes_max, path + ".approvers" + index_path(i));
    if (!checked) return checked.failure();
  }
  if (!v1::OnLimit_IsValid(wait.on_timeout())) return invalid(path + ".on_timeout", "unknown value");
  return std::nullopt;
}

std::optional<error> check_repeat(const v1::StepRepeat& repeat, const std::string& path) {
  if (repeat.until().empty()) return invalid(path + ".until", "must not be empty");
  if (auto checked = check_duration(repeat.every_ms(), path + ".every_ms"); !checked) return checked.failure();
  if (repeat.max_rounds() == 0 || repeat.max_rounds() > rounds_max) {
    return out_of_range(path + ".max_rounds", repeat.max_rounds(), 1, rounds_max);
  }
  if (!v1::OnLimit_IsValid(repeat.on_max())) return invalid(path + ".on_max", "unknown value");
  return std::nullopt;
}

std::optional<error> check_exit_rules(const v1::PlanStep& step, const std::string& path) {
  std::bitset<exit_code_max + 1> seen;
  for (int i = 0; i < step.on_exit_size(); ++i) {
    const v1::ExitRule& rule = step.on_exit(i);
    const std::string at = path + index_path(i);
    if (rule.exit_code() > exit_code_max) return invalid(at + ".exit_code", "is more than 255");
    if (seen.test(rule.exit_code())) return invalid(at + ".exit_code", "there is another rule for this code");
    seen.set(rule.exit_code());
    const bool is_known =
        v1::ExitRule::Action_IsValid(rule.action()) && rule.action() != v1::ExitRule::ACTION_UNSPECIFIED;
    if (!is_known) return invalid(at + ".action", "unknown value");
  }
  return std::nullopt;
}

std::optional<error> check_placement(const v1::StepPlacement& placement, const std::string& path) {
  if (auto checked = check_text(placement.same_worker_as(), core_limits{}.name_bytes_max, path + "same_worker_as");
      !checked)
    return checked.failure();
  for (const auto& [name, text] : templates_of(placement)) {
    if (auto checked = check_text(*text, expression_bytes_max, path + name); !checked) return checked.failure();
  }
  return std::nullopt;
}

/// Of a PlanStep or a PlanStepSpec.
bool has_placement_rules(const auto& step) {
  return step.has_placement() || !step.failure_condition().empty() || step.retry_time_ms() != 0;
}

}  // namespace

std::array<std::pair<const char*, const std::string*>, 4> templates_of(const v1::StepPlacement& placement) {
  return {{{"type", &placement.type()},
           {"queue", &placement.queue()},
           {"priority", &placement.priority()},
           {"fairness_key", &placement.fairness_key()}}};
}

bool has_step_rules(const v1::PlanStep& step) {
  if (step.is_cached() || step.sub_plan() != 0 || step.has_reuse() || step.takes_fingerprints()) return true;
  return !step.condition().empty() || step.has_templates() || step.has_wait() || !step.on_exit().empty() ||
         step.needs_no_worker() || step.has_repeat() || !step.retry_condition().empty() || step.fails_plan() ||
         step.is_left_out() || has_placement_rules(step);
}

bool has_requirement_templates(const v1::TaskSpec& task) {
  const auto is_template = [](const std::string& text) { return text.find("${{") != std::string::npos; };
  const auto has_template = [&](const auto& pairs) {
    return std::any_of(pairs.begin(), pairs.end(), [&](const v1::Label& one) { return is_template(one.value()); });
  };
  return std::any_of(task.required_capabilities().begin(), task.required_capabilities().end(), is_template) ||
         std::any_of(requirement_maps.begin(), requirement_maps.end(),
                     [&](const requirement_map& map) { return has_template((task.*map.read)()); }) ||
         std::any_of(task.resource_variants().begin(), task.resource_variants().end(),
                     [&](const v1::ResourceVariant& one) { return has_template(one.resources()); }) ||
         std::any_of(task.limits().begin(), task.limits().end(),
                     [&](const v1::LimitUse& use) { return is_template(use.key()); });
}

void copy_requirements(const v1::TaskSpec& from, v1::TaskSpec& to) {
  *to.mutable_required_capabilities() = from.required_capabilities();
  for (const requirement_map& map : requirement_maps) *(to.*map.change)() = (from.*map.read)();
  *to.mutable_resource_variants() = from.resource_variants();
  *to.mutable_limits() = from.limits();
}

void copy_placement(const v1::StepPlacement& placement, const v1::TaskSpec& from, v1::TaskSpec& to) {
  if (!placement.type().empty()) to.set_type(from.type());
  if (!placement.queue().empty()) to.set_queue(from.queue());
  if (!placement.priority().empty()) to.set_priority(from.priority());
  if (placement.fairness_key().empty()) return;
  to.clear_fairness();
  if (from.has_fairness()) *to.mutable_fairness() = from.fairness();
}

void restore_templates(const v1::PlanStep& step, v1::TaskSpec& task) {
  const v1::TaskSpec& source = step.made_from();
  task.set_title(source.title());
  task.set_payload(source.payload());
  auto& inputs = *task.mutable_input_files();
  while (!inputs.empty() && inputs.rbegin()->is_derived()) inputs.RemoveLast();
  if (has_requirement_templates(source)) copy_requirements(source, task);
  copy_placement(step.placement(), source, task);
}

bool is_ruled(const v1::PlanStep& step) {
  return has_step_rules(step) || step.trigger() != v1::STEP_TRIGGER_UNSPECIFIED || step.allow_failure() ||
         step.is_finally() || step.ends_plan() != v1::PLAN_END_UNSPECIFIED;
}

bool has_rules(const v1::PlanStepSpec& step) {
  if (step.task().has_cache() || step.has_sub_plan()) return true;
  return !step.condition().empty() || step.trigger() != v1::STEP_TRIGGER_UNSPECIFIED || step.allow_failure() ||
         step.has_templates() || step.is_finally() || step.has_wait() || !step.on_exit().empty() ||
         step.ends_plan() != v1::PLAN_END_UNSPECIFIED || step.has_repeat() || !step.retry_condition().empty() ||
         step.fails_plan() || has_placement_rules(step);
}

v1::PlanStep rules_of(const v1::PlanStepSpec& step) {
  v1::PlanStep rules;
  rules.set_condition(step.condition());
  rules.set_is_cached(step.task().has_cache());
  rules.set_trigger(step.trigger());
  rules.set_allow_failure(step.allow_failure());
  rules.set_has_templates(step.has_templates());
  rules.set_is_finally(step.is_finally());
  rules.set_fails_plan(step.fails_plan());
  rules.set_ends_plan(step.ends_plan());
  if (step.has_wait()) *rules.mutable_wait() = step.wait();
  *rules.mutable_on_exit() = step.on_exit();
  if (step.has_repeat()) *rules.mutable_repeat() = step.repeat();
  rules.set_retry_condition(step.retry_condition());
  if (step.has_placement()) *rules.mutable_placement() = step.placement();
  rules.set_failure_condition(step.failure_condition());
  rules.set_retry_time_ms(step.retry_time_ms());
  return rules;
}

std::optional<error> check_array_rules(const v1::PlanStep& step, const std::string& path) {
  if (step.wait().allows_early_answer())
    return invalid(path + "wait", "a step with items cannot take early answers, because its items do not exist yet");
  if (step.needs_no_worker() && !step.has_wait())
    return invalid(path + "task.type", "a step with items needs a task to run for each item");
  return std::nullopt;
}

std::optional<error> check_step_rules(const v1::PlanStep& step, const std::string& path) {
  if (step.condition().size() > expression_bytes_max) {
    return invalid(path + "condition", "is longer than " + std::to_string(expression_bytes_max) + " bytes");
  }
  if (!v1::StepTrigger_IsValid(step.trigger())) return invalid(path + "trigger", "unknown value");
  if (!v1::PlanEnd_IsValid(step.ends_plan())) return invalid(path + "ends_plan", "unknown value");
  const bool ends_plan = step.ends_plan() != v1::PLAN_END_UNSPECIFIED;
  if (ends_plan && step.has_wait()) return invalid(path + "ends_plan", "a wait cannot end the plan");
  if (ends_plan && step.is_finally()) return invalid(path + "ends_plan", "a `finally` step cannot end the plan");
  if (step.fails_plan() && !step.is_finally()) {
    return invalid(path + "fails_plan", "applies only to `finally` steps; other steps fail the plan by default");
  }
  const bool is_work = !step.needs_no_worker();
  if (ends_plan && is_work) return invalid(path + "ends_plan", "a step that ends the plan cannot also run a task");
  if (step.has_wait() && is_work) return invalid(path + "wait", "a step that waits cannot also run a task");
  if (!is_work && !step.on_exit().empty()) return invalid(path + "on_exit", "applies only to steps that run a process");
  if (!is_work && step.has_placement()) return invalid(path + "placement", "applies only to steps that run a task");
  if (auto wrong = check_placement(step.placement(), path + "placement.")) return wrong;
  if (step.allow_failure() && !step.failure_condition().empty())
    return invalid(path + "failure_condition", "cannot be combined with allow_failure");
  if (auto checked = check_duration(step.retry_time_ms(), path + "retry_time_ms"); !checked) return checked.failure();
  if (step.has_wait()) {
    if (auto wrong = check_wait(step.wait(), path + "wait")) return wrong;
  }
  if (step.has_repeat()) {
    if (!is_work) return invalid(path + "repeat", "applies only to steps that run a task");
    if (auto wrong = check_repeat(step.repeat(), path + "repeat")) return wrong;
  }
  return check_exit_rules(step, path + "on_exit");
}

}  // namespace hive::core
