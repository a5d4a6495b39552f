#pragma once

#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "plan_files/argo.hpp"

namespace hive::test::argo {

using nlohmann::json;
using lines = std::vector<std::string>;

/// A workflow whose entrypoint is `main`; `templates` are those of the file, two spaces in.
inline std::string workflow(const std::string& templates, const std::string& spec = {}) {
  return "apiVersion: argoproj.io/v1alpha1\nkind: Workflow\nmetadata: {generateName: w-}\nspec:\n  entrypoint: main\n" +
         spec + "  templates:\n" + templates;
}

inline const std::string echo =
    "  - name: echo\n    inputs: {parameters: [{name: x, default: none}]}\n"
    "    container: {command: [echo], args: ['{{inputs.parameters.x}}']}\n";

inline packed_plan read(const std::string& text, plan_files::argo_options options = {}) {
  auto plan = plan_files::read_argo(text, "w.yaml", options);
  if (!plan) FAIL(plan.failure().message);
  return *std::move(plan);
}

inline std::string refusal_of(const std::string& text, plan_files::argo_options options = {}) {
  const auto plan = plan_files::read_argo(text, "w.yaml", options);
  if (plan) return "accepted";
  CHECK(plan.failure().code == errc::invalid_argument);
  return plan.failure().message;
}

inline std::string trigger_of(const v1::PlanStepSpec& step) {
  if (step.trigger() == v1::STEP_TRIGGER_UNSPECIFIED) return {};
  return " " + v1::StepTrigger_Name(step.trigger()).substr(std::string{"STEP_TRIGGER_"}.size());
}

/// "name: need need TRIGGER if condition" for each step.
inline lines outline(const packed_plan& plan) {
  lines found;
  for (std::size_t i = 0; i < plan.size(); ++i) {
    const v1::PlanStepSpec step = plan.step(i);
    std::string line = step.name() + ":";
    for (const std::string& need : step.needs()) line += " " + need;
    line += trigger_of(step);
    if (!step.condition().empty()) line += " if " + step.condition();
    found.push_back(line);
  }
  return found;
}

inline v1::PlanStepSpec step_named(const packed_plan& plan, const std::string& name) {
  for (std::size_t i = 0; i < plan.size(); ++i) {
    if (plan.name(i) == name) return plan.step(i);
  }
  FAIL("there is no step " << name);
  return {};
}

/// What the step `name` runs.
inline json argv_of(const packed_plan& plan, const std::string& name) {
  return json::parse(step_named(plan, name).task().payload()).at("argv");
}

/// The condition of a step with this `when`, behind a step `flip-coin`.
inline std::string condition_of(const std::string& when) {
  const std::string stages =
      "  - name: main\n    inputs: {parameters: [{name: five, value: '5'}, {name: word, value: heads}]}\n    steps:\n"
      "    - - {name: flip-coin, template: echo}\n    - - name: then\n        template: echo\n        when: ";
  return step_named(read(workflow(stages + json(when).dump() + "\n" + echo)), "then").condition();
}

/// A workflow that runs one container template with these further lines.
inline packed_plan read_one(const std::string& more, const std::string& spec = {}) {
  return read(workflow("  - name: main\n    container: {command: [run]}\n" + more, spec));
}

}  // namespace hive::test::argo
