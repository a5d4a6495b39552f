#pragma once

#include <cstdint>
#include <vector>

#include "base/result.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/plan_validation/plan_steps.hpp"
#include "core/plan_validation/plan_validator.hpp"

// The two halves of validate_document(). Only the second one holds all steps as messages, and it cannot fail.
namespace hive::core {

/// What the checks have found out. Steps are named by their positions in the document.
struct checked_plan {
  std::vector<std::vector<std::uint32_t>> needs;
  std::uint64_t edge_count = 0;
  std::vector<std::uint32_t> order;  // each step behind those that it needs
  std::vector<bool> is_targeted;
  std::vector<bool> has_sub_plan;
  plan_arguments arguments;
};

/// Checks one document with its arguments and targets, and normalizes its steps.
result<checked_plan> check_document(plan_steps& steps, const core_limits& limits);

/// Moves the names and tasks out of `steps`.
validated_plan unpack_plan(plan_steps& steps, checked_plan checked);

}  // namespace hive::core
