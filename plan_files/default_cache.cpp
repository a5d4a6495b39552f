#include "plan_files/default_cache.hpp"

#include "core/scope/step_references.hpp"

namespace hive::plan_files {
namespace {

void erase_read_by(const std::string& expression, std::set<std::string>& unread) {
  for (const std::string& name : core::steps_read_by(expression)) unread.erase(name);
}

void erase_read_by(const v1::PlanStepSpec& step, std::set<std::string>& unread) {
  v1::PlanStep rules;
  rules.set_has_templates(step.has_templates());
  for (const std::string& name : core::referenced_steps(step.task(), rules)) unread.erase(name);
  erase_read_by(step.condition(), unread);
}

}  // namespace

void uncache_side_effects(std::set<std::string> names, packed_plan& plan) {
  erase_read_by(plan.head().result(), names);
  for (const v1::Label& output : plan.head().outputs()) erase_read_by(output.value(), names);
  for (std::size_t i = 0; i < plan.size() && !names.empty(); ++i) {
    const v1::PlanStepSpec step = plan.step(i);
    if (!step.task().outputs().empty()) names.erase(step.name());
    erase_read_by(step, names);
  }
  for (std::size_t i = 0; i < plan.size() && !names.empty(); ++i) {
    if (names.erase(std::string{plan.name(i)}) == 0) continue;
    v1::PlanStepSpec step = plan.step(i);
    step.mutable_task()->clear_cache();
    plan.replace(i, step);
  }
}

}  // namespace hive::plan_files
