#include "actors/plans/plan_rerun.hpp"

#include "actors/front/front_actor.hpp"

namespace hive {

caf::result<v1::RerunPlanResponse> rerun_plan(plan_supervisor_state&, v1::RerunPlanRequest&) {
  return make_error(error{errc::failed_precondition, "reruns are not available", {}});
}

}  // namespace hive
