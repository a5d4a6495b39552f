#pragma once

#include "base/result.hpp"
#include "core/plan_validation/expression_check.hpp"

namespace hive::core {

/// Refuses a step without a trigger if one of its needs can be passed over while another succeeds, because the step
/// would then run. Needs that are always passed over together are accepted. O(steps + needs).
result<void> check_joins(const plan_graph& graph);

}  // namespace hive::core
