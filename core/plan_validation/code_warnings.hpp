#pragma once

#include <optional>

#include "base/result.hpp"
#include "core/expr/expression.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Finds text that the plan's author does not control and that can become code, although hive escapes values for the
/// shell. Also finds a file's name that the shell would expand. `types` are those of types_of_names().
std::optional<error> find_code_warning(const v1::PlanStepSpec& step, const v1::PlanDocument& head,
                                       const expr::type_lookup& types);

/// Refuses a step of a strict plan if a value in its shell code cannot be kept literal, or if another interpreter would
/// run text that the author does not control.
result<void> check_strict_code(const v1::PlanStepSpec& step, const v1::PlanDocument& head,
                               const expr::type_lookup& types);

}  // namespace hive::core
