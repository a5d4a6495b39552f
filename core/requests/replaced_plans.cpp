#include "core/requests/replaced_plans.hpp"

#include "core/state/plan_record.hpp"

namespace hive::core {

result<plan_id> find_replaced_plan(const context& on, const v1::PlanSpec& rerun, const v1::CommitPlan& command) {
  if (!command.replaces_earlier_plan()) return plan_id{};
  const auto earlier = load_plan(on, plan_id{rerun.rerun_of_plan_id()});
  if (!earlier || is_hidden(*earlier)) return plan_id{};
  if (!is_final(earlier->status.state()))
    return error{errc::failed_precondition, "the plan was retried while its results were being copied", "plan_id"};
  if (earlier->spec.root_plan_id() == 0) return earlier->id;
  // The rerun of a sub-plan replaces its outermost plan, but only if that has already ended.
  const auto root = load_plan(on, plan_id{earlier->spec.root_plan_id()});
  return root && !is_hidden(*root) && is_final(root->status.state()) ? root->id : plan_id{};
}

}  // namespace hive::core
