#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/plan_validation/gate_warnings.hpp"
#include "hive/v1/plan.pb.h"

// Warnings about data that steps share without declaring it, in plans without an edition.
namespace hive::core {

/// An array whose items can run at once in the worker's folder, and all redirect their output to one file there.
std::optional<error> find_shared_file(const v1::PlanStepSpec& step, const v1::PlanDocument& head);

/// One line for each uncached step without outputs that a cached command needs, but does not refer to.
std::vector<std::string> find_unkeyed_needs(std::size_t step_count, const step_source& step_at);

}  // namespace hive::core
