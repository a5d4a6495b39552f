#include "actors/tasks/journal_requests.hpp"

namespace hive {

caf::result<v1::GetJournalResponse> on_get_journal(task_manager_state&, const v1::GetJournalRequest&) {
  return make_error(error{errc::invalid_argument, "journals are not available yet", {}});
}
caf::result<v1::SignalTaskResponse> on_signal_task(task_manager_state&, v1::SignalTaskRequest&) {
  return make_error(error{errc::invalid_argument, "journals are not available yet", {}});
}
caf::result<v1::SignalTaskResponse> on_signal_by_key(task_manager_state&, v1::SignalByKeyRequest&) {
  return make_error(error{errc::invalid_argument, "journals are not available yet", {}});
}
caf::result<v1::ApproveTaskResponse> on_approve_task(task_manager_state&, v1::ApproveTaskRequest&) {
  return make_error(error{errc::invalid_argument, "journals are not available yet", {}});
}
caf::result<v1::RerunTaskResponse> on_rerun_task(task_manager_state&, v1::RerunTaskRequest&) {
  return make_error(error{errc::invalid_argument, "journals are not available yet", {}});
}

}  // namespace hive
