#pragma once

#include <string_view>

#include "actors/plans/plan_intake.hpp"

namespace hive {

struct prepared_rerun {
  plan_origin origin;  // empty in a dry run
  v1::RerunPlanResponse response;
};

/// Decides which steps are reused, and makes the commands of the new plan. This is slow, and safe on any thread.
result<prepared_rerun> prepare_rerun(const service_context& context, const v1::RerunPlanRequest& request,
                                     std::string_view caller = {});

}  // namespace hive
