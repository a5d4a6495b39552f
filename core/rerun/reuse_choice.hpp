#pragma once

#include <string_view>

#include "core/rerun/stored_plan.hpp"

namespace hive::core {

/// invalid_argument unless the request chooses exactly one way to run again.
result<void> check_rerun_request(const v1::RerunPlanRequest& request);

/// Decides for each step of `next` whether it is reused, runs or is left out, and writes that into `next`. A step is
/// reused only if all its needs are, so the choice does not depend on anything that runs. Also links the definitions
/// of `next`. The response has no plan id yet. `caller`, such as "token ci", must be allowed to answer the
/// approvals that the request keeps.
result<v1::RerunPlanResponse> choose_reuse(const table_reader& tables, const stored_plan& earlier,
                                           const v1::RerunPlanRequest& request, plan_draft& next,
                                           const core_limits& limits, std::string_view caller = {});

}  // namespace hive::core
