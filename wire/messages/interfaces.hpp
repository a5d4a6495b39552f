#pragma once

#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>

#include "hive/v1/api.pb.h"
#include "hive/v1/bulk.pb.h"
#include "hive/v1/cluster.pb.h"
#include "hive/v1/definition.pb.h"
#include "hive/v1/limit.pb.h"
#include "hive/v1/schedule.pb.h"
#include "hive/v1/token.pb.h"
#include "hive/v1/webhook.pb.h"
#include "wire/messages/protobuf_inspect.hpp"

namespace hive {

/// The version that HelloRequest carries. A node refuses any other with failed_precondition.
constexpr std::uint32_t protocol_version = 1;

/// The front actors of a node, handed out by its hello.
struct node_directory {
  caf::strong_actor_ptr task_manager;
  caf::strong_actor_ptr worker_registry;
  caf::strong_actor_ptr dispatcher;
  caf::strong_actor_ptr plan_supervisor;
  caf::strong_actor_ptr event_bus;
  caf::strong_actor_ptr cluster_manager;
};

template <class Inspector>
typename Inspector::result_type inspect(Inspector& inspector, node_directory& directory) {
  return inspector(directory.task_manager, directory.worker_registry, directory.dispatcher, directory.plan_supervisor,
                   directory.event_bus, directory.cluster_manager);
}

/// The published actor: hello first, then everything else through the directory.
using node_actor = caf::typed_actor<
    // Checks the protocol version; the answer carries limits and the front actors.
    caf::replies_to<v1::HelloRequest>::with<v1::HelloResponse, node_directory>,
    // Link check; answers the nonce.
    caf::replies_to<v1::PingRequest>::with<v1::PingResponse>,
    // Counts and health, O(1) in the number of tasks.
    caf::replies_to<v1::StatusRequest>::with<v1::StatusResponse>,
    // Walks all tables (seconds on a large node), off the write path.
    caf::replies_to<v1::CheckRequest>::with<v1::CheckResponse>>;

/// Tasks. Every change is durable when it is answered.
using task_manager_actor =
    caf::typed_actor<caf::replies_to<v1::CreateTasksRequest>::with<v1::CreateTasksResponse>,
                     caf::replies_to<v1::GetTasksRequest>::with<v1::GetTasksResponse>,
                     caf::replies_to<v1::ListTasksRequest>::with<v1::ListTasksResponse>,
                     // A client drives tasks by hand, or sets progress.
                     caf::replies_to<v1::UpdateTaskStatusesRequest>::with<v1::UpdateTaskStatusesResponse>,
                     caf::replies_to<v1::CancelTasksRequest>::with<v1::CancelTasksResponse>,
                     caf::replies_to<v1::RetryTasksRequest>::with<v1::RetryTasksResponse>,
                     caf::replies_to<v1::MoveTasksRequest>::with<v1::MoveTasksResponse>,
                     caf::replies_to<v1::PurgeTasksRequest>::with<v1::PurgeTasksResponse>,
                     caf::replies_to<v1::GetTaskLogsRequest>::with<v1::GetTaskLogsResponse>,
                     // What the steps before a step left, page by page.
                     caf::replies_to<v1::GetStepInputsRequest>::with<v1::GetStepInputsResponse>,
                     // Why is it not running yet?
                     caf::replies_to<v1::GetDemandRequest>::with<v1::GetDemandResponse>,
                     caf::replies_to<v1::ExplainTaskRequest>::with<v1::ExplainTaskResponse>,
                     // Durable functions.
                     caf::replies_to<v1::GetJournalRequest>::with<v1::GetJournalResponse>,
                     caf::replies_to<v1::SignalTaskRequest>::with<v1::SignalTaskResponse>,
                     caf::replies_to<v1::SignalByKeyRequest>::with<v1::SignalTaskResponse>,
                     caf::replies_to<v1::ApproveTaskRequest>::with<v1::ApproveTaskResponse>,
                     caf::replies_to<v1::RerunTaskRequest>::with<v1::RerunTaskResponse>,
                     // What holds up tasks besides workers.
                     caf::replies_to<v1::SetLimitRequest>::with<v1::SetLimitResponse>,
                     caf::replies_to<v1::DeleteLimitRequest>::with<v1::DeleteLimitResponse>,
                     caf::replies_to<v1::HoldLimitRequest>::with<v1::HoldLimitResponse>,
                     caf::replies_to<v1::ListLimitsRequest>::with<v1::ListLimitsResponse>,
                     caf::replies_to<v1::GetLimitRequest>::with<v1::GetLimitResponse>,
                     caf::replies_to<v1::SetQueueRequest>::with<v1::SetQueueResponse>,
                     caf::replies_to<v1::PauseQueueRequest>::with<v1::PauseQueueResponse>,
                     caf::replies_to<v1::ResumeQueueRequest>::with<v1::ResumeQueueResponse>,
                     caf::replies_to<v1::DeleteQueueRequest>::with<v1::DeleteQueueResponse>,
                     caf::replies_to<v1::ListQueuesRequest>::with<v1::ListQueuesResponse>,
                     caf::replies_to<v1::CreateHoldRequest>::with<v1::CreateHoldResponse>,
                     caf::replies_to<v1::ReleaseHoldRequest>::with<v1::ReleaseHoldResponse>,
                     caf::replies_to<v1::ListHoldsRequest>::with<v1::ListHoldsResponse>,
                     // Changes of all tasks that a filter finds.
                     caf::replies_to<v1::StartBulkChangeRequest>::with<v1::StartBulkChangeResponse>,
                     caf::replies_to<v1::StopBulkChangeRequest>::with<v1::StopBulkChangeResponse>,
                     caf::replies_to<v1::GetBulkChangeRequest>::with<v1::GetBulkChangeResponse>,
                     caf::replies_to<v1::ListBulkChangesRequest>::with<v1::ListBulkChangesResponse>,
                     // Makes a refusal final.
                     caf::replies_to<v1::CloseCallRequest>::with<v1::CloseCallResponse>>;

/// Workers. The sender of RegisterWorkerRequest with is_executor is the worker's session actor.
using worker_registry_actor =
    caf::typed_actor<caf::replies_to<v1::RegisterWorkerRequest>::with<v1::RegisterWorkerResponse>,
                     // Renews all leases of the worker in memory; touches no disk.
                     caf::replies_to<v1::HeartbeatRequest>::with<v1::HeartbeatResponse>,
                     caf::replies_to<v1::DrainWorkerRequest>::with<v1::DrainWorkerResponse>,
                     caf::replies_to<v1::DeregisterWorkerRequest>::with<v1::DeregisterWorkerResponse>,
                     caf::replies_to<v1::ListWorkersRequest>::with<v1::ListWorkersResponse>,
                     caf::replies_to<v1::GetWorkerRequest>::with<v1::GetWorkerResponse>>;

/// What a worker says of its tasks. Each item is durable when it is answered.
using dispatcher_actor = caf::typed_actor<caf::replies_to<v1::ReportTasksRequest>::with<v1::ReportTasksResponse>>;

/// The worker's end of a session.
using worker_session_actor =
    caf::typed_actor<caf::reacts_to<v1::AssignTasks>,        // within the credit that the worker gave
                     caf::reacts_to<v1::CancelAssignments>,  // stop these handlers
                     caf::reacts_to<v1::DrainNotice>,        // take nothing new (or go on)
                     caf::reacts_to<v1::SessionEnded>>;      // register anew

/// Plans.
using plan_supervisor_actor =
    caf::typed_actor<caf::replies_to<v1::CreatePlanRequest>::with<v1::CreatePlanResponse>,
                     caf::replies_to<v1::UploadPlanPartRequest>::with<v1::UploadPlanPartResponse>,
                     caf::replies_to<v1::GetPlanStatusRequest>::with<v1::GetPlanStatusResponse>,
                     caf::replies_to<v1::ListPlansRequest>::with<v1::ListPlansResponse>,
                     caf::replies_to<v1::GetNextStepRequest>::with<v1::GetNextStepResponse>,
                     caf::replies_to<v1::CheckDependenciesRequest>::with<v1::CheckDependenciesResponse>,
                     caf::replies_to<v1::AnswerStepRequest>::with<v1::AnswerStepResponse>,
                     caf::replies_to<v1::RerunPlanRequest>::with<v1::RerunPlanResponse>,
                     // Pause, resume, cancel, retry from failed.
                     caf::replies_to<v1::ControlPlanRequest>::with<v1::ControlPlanResponse>,
                     // Schedules.
                     caf::replies_to<v1::SetScheduleRequest>::with<v1::SetScheduleResponse>,
                     caf::replies_to<v1::GetScheduleRequest>::with<v1::GetScheduleResponse>,
                     caf::replies_to<v1::ListSchedulesRequest>::with<v1::ListSchedulesResponse>,
                     caf::replies_to<v1::DeleteScheduleRequest>::with<v1::DeleteScheduleResponse>,
                     caf::replies_to<v1::PauseScheduleRequest>::with<v1::PauseScheduleResponse>,
                     caf::replies_to<v1::ResumeScheduleRequest>::with<v1::ResumeScheduleResponse>,
                     caf::replies_to<v1::TriggerScheduleRequest>::with<v1::TriggerScheduleResponse>,
                     // Plan files and definitions.
                     caf::replies_to<v1::SubmitPlanFileRequest>::with<v1::SubmitPlanFileResponse>,
                     caf::replies_to<v1::DefinePlanRequest>::with<v1::DefinePlanResponse>,
                     caf::replies_to<v1::GetDefinitionRequest>::with<v1::GetDefinitionResponse>,
                     caf::replies_to<v1::ListDefinitionsRequest>::with<v1::ListDefinitionsResponse>,
                     caf::replies_to<v1::DeleteDefinitionRequest>::with<v1::DeleteDefinitionResponse>,
                     caf::replies_to<v1::RunDefinitionRequest>::with<v1::RunDefinitionResponse>,
                     caf::replies_to<v1::ListDefinitionRunsRequest>::with<v1::ListDefinitionRunsResponse>>;

/// Events. The sender of SubscribeRequest is the subscriber.
using event_bus_actor =
    caf::typed_actor<caf::replies_to<v1::SubscribeRequest>::with<v1::SubscribeResponse>, caf::reacts_to<v1::AckEvents>,
                     caf::replies_to<v1::UnsubscribeRequest>::with<v1::UnsubscribeResponse>,
                     caf::replies_to<v1::PublishEventsRequest>::with<v1::PublishEventsResponse>,
                     // What is posted to others.
                     caf::replies_to<v1::SetWebhookRequest>::with<v1::SetWebhookResponse>,
                     caf::replies_to<v1::PauseWebhookRequest>::with<v1::PauseWebhookResponse>,
                     caf::replies_to<v1::ResumeWebhookRequest>::with<v1::ResumeWebhookResponse>,
                     caf::replies_to<v1::DeleteWebhookRequest>::with<v1::DeleteWebhookResponse>,
                     caf::replies_to<v1::TestWebhookRequest>::with<v1::TestWebhookResponse>,
                     caf::replies_to<v1::ListWebhooksRequest>::with<v1::ListWebhooksResponse>,
                     // One page of the log, for pulling.
                     caf::replies_to<v1::ReadEventsRequest>::with<v1::ReadEventsResponse>>;

/// The cluster as operators see it. Also on a node that stands alone, which refuses changes with failed_precondition.
using cluster_manager_actor =
    caf::typed_actor<caf::replies_to<v1::ClusterStatusRequest>::with<v1::ClusterStatusResponse>,
                     // One at a time; answered when it is in force.
                     caf::replies_to<v1::ChangeClusterRequest>::with<v1::ChangeClusterResponse>,
                     // Reads at this node that follow the answer are linearizable.
                     caf::replies_to<v1::ReadBarrierRequest>::with<v1::ReadBarrierResponse>,
                     // A consistent copy of the state, piece by piece.
                     caf::replies_to<v1::OpenBackupRequest>::with<v1::OpenBackupResponse>,
                     caf::replies_to<v1::ReadBackupRequest>::with<v1::ReadBackupResponse>,
                     caf::replies_to<v1::CloseBackupRequest>::with<v1::CloseBackupResponse>,
                     // Who may use the HTTP API besides users and certificates.
                     caf::replies_to<v1::CreateTokenRequest>::with<v1::CreateTokenResponse>,
                     caf::replies_to<v1::ListTokensRequest>::with<v1::ListTokensResponse>,
                     caf::replies_to<v1::RevokeTokenRequest>::with<v1::RevokeTokenResponse>,
                     // Files, and the cache of steps.
                     caf::replies_to<v1::WantPiecesRequest>::with<v1::WantPiecesResponse>,
                     caf::replies_to<v1::PutPieceRequest>::with<v1::PutPieceResponse>,
                     caf::replies_to<v1::AddTreeRequest>::with<v1::AddTreeResponse>,
                     caf::replies_to<v1::GetTreeRequest>::with<v1::GetTreeResponse>,
                     caf::replies_to<v1::GetTaskTreeRequest>::with<v1::GetTreeResponse>,
                     caf::replies_to<v1::GetPieceRequest>::with<v1::GetPieceResponse>,
                     caf::replies_to<v1::GetTaskPieceRequest>::with<v1::GetPieceResponse>,
                     caf::replies_to<v1::CheckFilesRequest>::with<v1::CheckFilesResponse>,
                     caf::replies_to<v1::AdoptFileStoreRequest>::with<v1::AdoptFileStoreResponse>,
                     caf::replies_to<v1::ListCacheRequest>::with<v1::ListCacheResponse>,
                     caf::replies_to<v1::DropCacheRequest>::with<v1::DropCacheResponse>>;

/// A subscriber's end.
using subscriber_actor = caf::typed_actor<caf::reacts_to<v1::EventBatch>,          // acknowledge its cursor
                                          caf::reacts_to<v1::SubscriptionEnded>>;  // subscribe again from the cursor

}  // namespace hive
