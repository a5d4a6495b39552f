#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/expr/expression.hpp"
#include "core/plan_validation/gate_rules.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Finds text that the plan's author does not control and that chooses a program, in a document and its sub-plans.
/// Returns at most eleven lines.
std::vector<std::string> find_code_warnings(const v1::PlanDocument& head, std::size_t step_count,
                                            const step_source& step_at);
std::vector<std::string> find_code_warnings(const v1::PlanDocument& document);

/// Refuses a step if a value in its shell code cannot be kept literal, or if another interpreter would
/// run text that the author does not control. `types` are those of types_of_names().
result<void> check_strict_code(const v1::PlanStepSpec& step, const v1::PlanDocument& head,
                               const expr::type_lookup& types);

}  // namespace hive::core
