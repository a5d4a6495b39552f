#include "core/sub_plans/sub_plans.hpp"

namespace hive::core {

void open_sub_plan(context&, task_id, v1::TaskStatus&) {}
void stop_sub_plan(context&, task_id, v1::TaskStatus&, v1::Reason, const stored_text&) {}
void drop_sub_plan(context&, v1::TaskStatus&) {}
void on_sub_plan_ended(context&, task_id) {}
error belongs_to_step(const context&, plan_id, std::string_view) { return {errc::failed_precondition, {}, {}}; }
void on_sub_plan_timer(context&, timer_kind, std::uint64_t, std::string_view) {}
v1::Outcome apply_reuse_steps(context&, const v1::ReuseSteps&) { return refuse(errc::not_found, "no plan", "plan_id"); }
bool uses_sub_plans(const v1::Command&) { return false; }

}  // namespace hive::core
