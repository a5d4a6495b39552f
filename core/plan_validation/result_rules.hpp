#pragma once

#include <optional>

#include "base/result.hpp"
#include "hive/v1/plan.pb.h"

// Finds steps that can give a wrong result. Each check returns the problem, with the field at fault.
namespace hive::core {

/// A process with a `cwd` and outputs can store a file that it has not written.
std::optional<error> find_outputs_in_cwd(const v1::TaskSpec& task);

/// A memory request without a unit that is too small to be meant as bytes.
std::optional<error> find_memory_without_unit(const v1::TaskSpec& task);

/// A step with `when: failed` and no needs.
std::optional<error> find_unreachable_step(const v1::PlanStepSpec& step);

}  // namespace hive::core
