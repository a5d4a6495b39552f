#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Returns step `index` of a plan document. The reference must stay valid until the next call.
using step_source = std::function<const v1::PlanStepSpec&(std::size_t index)>;

/// Describes the first step that would run although a gate that it needs, such as an approval, was not passed.
std::optional<std::string> find_open_gate(std::size_t step_count, const step_source& step_at);

}  // namespace hive::core
