#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"
#include "hive/v1/command.pb.h"

/// Walks the steps of a submitted plan and of its sub-plans, with the arguments that are known before it runs.
namespace hive::core {

struct walked_step {
  const v1::PlannedStep& planned;
  std::string name;                  // with the steps above it, such as "sample/align"
  const v1::PlanDocument& head;      // of the plan that contains the step
  const expr::value& arguments;      // of that plan
  const v1::PreparedPlan* sub_plan;  // null if the step runs none, or it is nested too deeply
};

/// The arguments with which to walk a step's sub-plan, or nothing to pass over it.
using inner_arguments = std::optional<expr::value>;
using walked_step_visitor = std::function<result<inner_arguments>(const walked_step&)>;

/// Visits the steps that are not left out, until `cost` is used up. Stops at the visitor's first error, and returns it.
result<void> walk_plan(const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps, expr::budget& cost,
                       const walked_step_visitor& visit);

}  // namespace hive::core
