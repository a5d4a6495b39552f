#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/plan_validation/gate_warnings.hpp"
#include "hive/v1/plan.pb.h"

// Warnings about steps that can give a wrong result. Each check returns the problem, with the field at fault.
namespace hive::core {

/// A process with a `cwd` and outputs can store a file that it has not written.
std::optional<error> find_outputs_in_cwd(const v1::TaskSpec& task);

/// A memory request without a unit that is too small to be meant as bytes.
std::optional<error> find_memory_without_unit(const v1::TaskSpec& task);

/// A step with `when: failed` and no needs.
std::optional<error> find_unreachable_step(const v1::PlanStepSpec& step);

/// The lines for these, code_warnings.hpp and sharing_warnings.hpp, in a document and its sub-plans. At most eleven.
std::vector<std::string> find_result_warnings(const v1::PlanDocument& head, std::size_t step_count,
                                              const step_source& step_at);
std::vector<std::string> find_result_warnings(const v1::PlanDocument& document);

}  // namespace hive::core
