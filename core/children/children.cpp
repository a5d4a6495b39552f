#include "core/children/children.hpp"

namespace hive::core {

result<task_id> start_child(context&, const child_order&) {
  return error{errc::failed_precondition, "children are not available yet", {}};
}
void cancel_children(context&, task_id) {}
void on_child_ended(context&, task_id, const v1::TaskStatus&) {}
void on_child_sweep_timer(context&, task_id, std::string_view) {}
void on_child_end_timer(context&, task_id) {}

}  // namespace hive::core
