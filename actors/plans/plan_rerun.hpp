#pragma once

#include "actors/plans/plan_intake.hpp"
#include "actors/plans/plan_supervisor.hpp"

namespace hive {

struct prepared_rerun {
  plan_origin origin;  // empty in a dry run
  v1::RerunPlanResponse response;
};

/// Decides which steps are reused, and makes the commands of the new plan. This is slow, and safe on any thread.
result<prepared_rerun> prepare_rerun(const service_context& context, const v1::RerunPlanRequest& request);

/// Compares the plan with its earlier run in the background, and submits the new plan unless it is a dry run.
caf::result<v1::RerunPlanResponse> rerun_plan(plan_supervisor_state& state, v1::RerunPlanRequest& request);

}  // namespace hive
