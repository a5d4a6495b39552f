#pragma once

#include "actors/plans/plan_supervisor.hpp"

namespace hive {

/// Compares the plan with its earlier run in the background, and submits the new plan unless it is a dry run.
caf::result<v1::RerunPlanResponse> rerun_plan(plan_supervisor_state& state, v1::RerunPlanRequest& request);

}  // namespace hive
