#pragma once

#include "actors/tasks/task_manager.hpp"

/// The task manager's handlers for durable functions.
namespace hive {

caf::result<v1::GetJournalResponse> on_get_journal(task_manager_state& state, const v1::GetJournalRequest& request);
caf::result<v1::SignalTaskResponse> on_signal_task(task_manager_state& state, v1::SignalTaskRequest& request);
caf::result<v1::SignalTaskResponse> on_signal_by_key(task_manager_state& state, v1::SignalByKeyRequest& request);
caf::result<v1::ApproveTaskResponse> on_approve_task(task_manager_state& state, v1::ApproveTaskRequest& request);
caf::result<v1::RerunTaskResponse> on_rerun_task(task_manager_state& state, v1::RerunTaskRequest& request);

}  // namespace hive
