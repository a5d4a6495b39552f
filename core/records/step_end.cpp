#include "core/records/step_end.hpp"

namespace hive::core {

need_end end_of(const v1::TaskStatus& status) {
  switch (status.state()) {
    case v1::TASK_STATE_COMPLETED:
      return need_end::good;
    case v1::TASK_STATE_FAILED:
      return status.allows_failure() ? need_end::good : need_end::bad;
    default:
      break;
  }
  switch (status.reason()) {
    case v1::REASON_CONDITION_FALSE:
    case v1::REASON_BRANCH_NOT_TAKEN:
    case v1::REASON_NOTHING_FAILED:
    case v1::REASON_EXIT_RULE:
    case v1::REASON_PLAN_ENDED_EARLY:
    case v1::REASON_NOT_TARGETED:
      return need_end::passed_over;
    case v1::REASON_NOT_APPROVED:
    case v1::REASON_NO_SIGNAL:
    case v1::REASON_OUT_OF_ROUNDS:
      return status.state() == v1::TASK_STATE_SKIPPED ? need_end::passed_over : need_end::bad;
    default:
      return need_end::bad;
  }
}

}  // namespace hive::core
