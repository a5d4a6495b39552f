#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Finds steps in which text that the plan's author does not control can become code, although hive escapes values for
/// the shell. Returns one line for each of the first ten. A step from `step_at` must stay valid until the next call.
std::vector<std::string> find_code_warnings(const v1::PlanDocument& head, std::size_t step_count,
                                            const std::function<const v1::PlanStepSpec&(std::size_t)>& step_at);

}  // namespace hive::core
