#include "core/records/plan_outcome.hpp"

#include "core/records/record_reader.hpp"

namespace hive::core {

std::uint32_t bad_steps(const v1::PlanStatus& plan) {
  return plan.steps_final() - plan.steps_completed() - plan.steps_tolerated();
}

v1::PlanState state_to_be(const v1::PlanStatus& plan) {
  const v1::PlanState state = plan.state();
  if (views::is_final_state(state)) return state;
  if (plan.reason() == v1::REASON_INTERNAL_ERROR) return v1::PLAN_STATE_FAILED;
  if (plan.early_end() == v1::PLAN_END_COMPLETED) return v1::PLAN_STATE_COMPLETED;
  if (plan.early_end() == v1::PLAN_END_FAILED) return v1::PLAN_STATE_FAILED;
  if (plan.is_finishing() && bad_steps(plan) == 0) return v1::PLAN_STATE_COMPLETED;
  if (state == v1::PLAN_STATE_CANCELING &&
      (plan.reason() == v1::REASON_CANCELED_BY_CLIENT || plan.reason() == v1::REASON_PARENT_CANCELED)) {
    return v1::PLAN_STATE_CANCELED;
  }
  const bool is_open = state == v1::PLAN_STATE_RUNNING || state == v1::PLAN_STATE_PAUSED;
  return plan.is_finishing() || !is_open ? v1::PLAN_STATE_FAILED : v1::PLAN_STATE_RUNNING;
}

}  // namespace hive::core
