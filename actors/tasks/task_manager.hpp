#pragma once

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "actors/front/brief_requests.hpp"
#include "actors/front/read_pool.hpp"

namespace hive {

/// Tasks: changes become commands for the ledger, which answers the caller; reads come from a snapshot, on other
/// threads: neither waits for the other.
struct task_manager_state {
  static inline const char* const name = "task_manager";
  using pointer = task_manager_actor::stateful_pointer<task_manager_state>;

  /// A few tasks to create: what somebody waits for on an idle system. See front::subtype.
  static bool is_brief(const caf::type_erased_tuple& content) {
    return content.match_elements<v1::CreateTasksRequest>() &&
           is_brief_request(content.get_as<v1::CreateTasksRequest>(0));
  }

  caf::result<v1::CreateTasksResponse> on_create(v1::CreateTasksRequest& request);
  caf::result<v1::UpdateTaskStatusesResponse> on_update(v1::UpdateTaskStatusesRequest& request);
  caf::result<v1::CancelTasksResponse> on_cancel(const v1::CancelTasksRequest& request);
  caf::result<v1::RetryTasksResponse> on_retry(const v1::RetryTasksRequest& request);
  caf::result<v1::MoveTasksResponse> on_move(const v1::MoveTasksRequest& request);
  caf::result<v1::PurgeTasksResponse> on_purge(const v1::PurgeTasksRequest& request);
  caf::result<v1::GetTasksResponse> on_get(const v1::GetTasksRequest& request);
  caf::result<v1::ListTasksResponse> on_list(const v1::ListTasksRequest& request);
  caf::result<v1::GetDemandResponse> on_demand(const v1::GetDemandRequest& request);
  caf::result<v1::ExplainTaskResponse> on_explain(const v1::ExplainTaskRequest& request);

  // actors/tasks/limit_requests.cpp
  caf::result<v1::SetLimitResponse> on_set_limit(v1::SetLimitRequest& request);
  caf::result<v1::DeleteLimitResponse> on_delete_limit(const v1::DeleteLimitRequest& request);
  caf::result<v1::HoldLimitResponse> on_hold_limit(const v1::HoldLimitRequest& request);
  caf::result<v1::SetQueueResponse> on_set_queue(const v1::SetQueueRequest& request);
  caf::result<v1::PauseQueueResponse> on_pause_queue(const v1::PauseQueueRequest& request);
  caf::result<v1::ResumeQueueResponse> on_resume_queue(const v1::ResumeQueueRequest& request);
  caf::result<v1::DeleteQueueResponse> on_delete_queue(const v1::DeleteQueueRequest& request);
  caf::result<v1::CreateHoldResponse> on_create_hold(const v1::CreateHoldRequest& request);
  caf::result<v1::ReleaseHoldResponse> on_release_hold(const v1::ReleaseHoldRequest& request);
  caf::result<v1::StartBulkChangeResponse> on_start_bulk_change(const v1::StartBulkChangeRequest& request);
  caf::result<v1::StopBulkChangeResponse> on_stop_bulk_change(const v1::StopBulkChangeRequest& request);

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  read_pool reads;
  read_pool searches{"searches", searches_waiting_max};
};

task_manager_actor::behavior_type task_manager(task_manager_actor::stateful_pointer<task_manager_state> self,
                                               service_context_ptr context, ledger_actor writer);

}  // namespace hive
