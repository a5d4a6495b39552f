#include "core/steps/signal_waits.hpp"

namespace hive::core {

void on_plan_signaled(context&, plan_id, std::string_view) {}
void leave_signal_wait(context&, task_id, const v1::TaskStatus&) {}
void on_signal_timer(context&, std::string_view) {}

}  // namespace hive::core
