#pragma once

#include <cstddef>

#include "base/result.hpp"
#include "core/state/plan_record.hpp"

/// The life of the step that takes a plan's fingerprints. Its payload lists the external inputs, and gains their
/// fingerprints when it first completes. They never change after that: in a retry of the plan, the worker gets them,
/// and fails the step if an input differs.
namespace hive::core {

/// Adds the inputs in the plan's arguments to the step's payload, and drops those that a plan above has checked.
/// Returns how many are left.
result<std::size_t> list_plan_inputs(context& on, const plan_record& plan);

/// Call when the step has completed.
void keep_fingerprints(context& on, plan_record& plan);

/// Makes a step of a rerun run after all, if an input that it may have read has changed. Does not store the status.
void drop_outdated_reuse(context& on, const plan_record& plan, v1::PlanStep& step, v1::TaskStatus& status);

}  // namespace hive::core
