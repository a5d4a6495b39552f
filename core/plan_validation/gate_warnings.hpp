#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Returns step `index` of a plan document. The reference must stay valid until the next call.
using step_source = std::function<const v1::PlanStepSpec&(std::size_t index)>;

/// Finds steps that would run although a gate that they need, such as an approval, was not passed. Returns one line for
/// each of the first ten.
std::vector<std::string> find_gate_warnings(std::size_t step_count, const step_source& step_at);
std::vector<std::string> find_gate_warnings(const v1::PlanDocument& document);

}  // namespace hive::core
