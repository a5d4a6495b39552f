#pragma once

#include <vector>

#include "core/rerun/stored_plan.hpp"

/// What a rerun has to know about the external inputs of the earlier plan.
namespace hive::core {

/// Gives the linked plan `next` a step that takes its fingerprints anew, if it has external inputs.
result<void> renew_fingerprint_step(const table_reader& tables, const stored_plan& earlier, plan_draft& next,
                                    const core_limits& limits);

/// By index in `next`: whether the step or its sub-plan names one of those inputs, or a parameter that contains one.
std::vector<bool> find_input_readers(const table_reader& tables, const stored_plan& earlier, const plan_draft& next);

/// Like find_input_readers(), for the inputs of `next` that have no earlier fingerprint to compare with.
std::vector<bool> find_new_input_readers(const table_reader& tables, const stored_plan& earlier,
                                         const plan_draft& next);

/// Whether a sub-plan of this step has taken fingerprints of its own, which only running it can take again.
bool has_inner_fingerprints(const table_reader& tables, task_id step);

}  // namespace hive::core
