#pragma once

#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/packed_plan.hpp"
#include "client/event_bus.hpp"
#include "client/types.hpp"
#include "config/config.hpp"
#include "hive/v1/cluster.pb.h"
#include "hive/v1/definition.pb.h"
#include "hive/v1/limit.pb.h"
#include "hive/v1/schedule.pb.h"
#include "hive/v1/token.pb.h"
#include "hive/v1/webhook.pb.h"

namespace hive {

/// The calls of `client` as futures, same names. Every future becomes ready within the total timeout. Calls
/// beyond the window (config inflight_max) wait in a bounded queue; beyond that they fail with resource_exhausted.
class async_client {
 public:
  template <class T>
  using future = std::future<result<T>>;

  explicit async_client(std::shared_ptr<channel> connection);

  future<task_change> create_task(v1::TaskSpec spec);
  future<task_change> create_task(std::string type, std::string payload, std::string title = {},
                                  std::int32_t priority = 0);
  future<std::vector<result<task_change>>> create_tasks(std::vector<v1::TaskSpec> specs);
  future<v1::Task> get_task(task_id id, task_parts parts = {});
  future<std::vector<result<v1::Task>>> get_tasks(std::vector<task_id> ids, task_parts parts = {});
  future<task_change> update_task_status(v1::TaskStatusUpdate update);
  future<v1::ListTasksResponse> list_tasks(v1::ListTasksRequest request);
  future<v1::ListTasksResponse> get_tasks_by_status(v1::TaskState state, const page_request& page = {});
  future<v1::ListTasksResponse> get_queued_tasks(const page_request& page = {});
  future<v1::ListTasksResponse> get_pending_tasks(const page_request& page = {});
  future<task_change> cancel_task(task_id id, std::string message = {}, milliseconds grace = {},
                                  std::string expected_revision = {});
  future<task_change> retry_task(task_id id, std::string expected_revision = {});
  future<task_change> move_task(task_id id, task_place to, std::string expected_revision = {});
  future<task_change> purge_task(task_id id, std::string expected_revision = {});
  future<v1::GetTaskLogsResponse> get_task_logs(task_id id, std::uint64_t offset = 0, std::uint32_t limit_bytes = 0);
  future<v1::ExplainTaskResponse> explain_task(task_id id);
  future<v1::Task> wait_task(task_id id, milliseconds timeout);
  future<task_change> cancel_task_now(task_id id, std::string message = {}, std::string expected_revision = {});
  future<v1::GetJournalResponse> journal(v1::GetJournalRequest request);
  future<v1::SignalTaskResponse> signal(v1::SignalTaskRequest request);
  future<v1::GetReplyResponse> reply(v1::GetReplyRequest request);
  future<v1::GetPublishedResponse> published(v1::GetPublishedRequest request);
  future<v1::GetStreamResponse> stream(v1::GetStreamRequest request);
  future<v1::ApproveTaskResponse> approve(v1::ApproveTaskRequest request);
  future<v1::ResolveStepResponse> resolve(v1::ResolveStepRequest request);
  future<v1::RerunTaskResponse> rerun(v1::RerunTaskRequest request);

  future<v1::RegisterWorkerResponse> register_worker(v1::WorkerSpec spec);
  future<v1::HeartbeatResponse> update_worker_heartbeat(worker_id id);
  future<v1::HeartbeatResponse> heartbeat(v1::HeartbeatRequest request);
  future<v1::WorkerState> heartbeat(std::string worker_name, v1::WorkerState wanted = v1::WORKER_STATE_ACTIVE);
  future<v1::ListWorkersResponse> get_active_workers(std::uint32_t limit = 0, worker_id after = {});
  future<v1::ListWorkersResponse> list_workers(v1::ListWorkersRequest request);
  future<v1::GetDemandResponse> get_demand(v1::GetDemandRequest request);
  future<v1::Worker> get_worker(worker_id id);
  future<v1::Worker> get_worker(std::string name);
  future<v1::WorkerState> drain_worker(worker_id id, bool undrain = false, std::string expected_revision = {});
  future<v1::ListWorkerVersionsResponse> list_worker_versions();
  future<v1::WorkerVersion> drain_version(std::string version, bool undrain = false);
  future<std::uint32_t> deregister_worker(worker_id id, std::string expected_revision = {});

  future<v1::CreatePlanResponse> create_planned_subtasks_from_plan(task_id parent, v1::PlanDocument document,
                                                                   std::string idempotency_key = {});
  future<v1::CreatePlanResponse> create_planned_subtasks_from_plan(task_id parent, packed_plan plan,
                                                                   std::string idempotency_key = {});
  future<v1::CreatePlanResponse> submit_plan(v1::PlanDocument document, plan_options options = {});
  future<v1::CreatePlanResponse> submit_plan(packed_plan plan, plan_options options = {});
  future<v1::GetPlanStatusResponse> get_execution_plan_status(plan_id id, bool with_steps = true,
                                                              std::uint32_t steps_offset = 0,
                                                              std::uint32_t steps_limit = 0);
  future<v1::GetPlanStatusResponse> get_execution_plan_status(v1::GetPlanStatusRequest request);
  future<v1::CheckDependenciesResponse> check_subtask_dependencies(task_id step);
  future<v1::GetNextStepResponse> get_next_planned_subtask(plan_id id);
  future<v1::ListPlansResponse> list_plans(v1::ListPlansRequest request = {});
  future<v1::PlanState> pause_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  future<v1::PlanState> resume_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  future<v1::PlanState> cancel_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  future<v1::PlanState> cancel_whole_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  future<v1::PlanState> retry_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  future<v1::AnswerStepResponse> answer_step(v1::AnswerStepRequest request);
  future<v1::RerunPlanResponse> rerun_plan(v1::RerunPlanRequest request);
  future<v1::ExplainTaskResponse> explain_step(plan_id plan, std::string step);
  future<v1::Plan> wait_plan(plan_id id, milliseconds timeout);

  future<event_seq> publish(v1::TaskEvent event);
  future<event_seq> publish(v1::WorkflowEvent event);
  future<v1::ReadEventsResponse> read_events(v1::ReadEventsRequest request);
  future<v1::Webhook> set_webhook(v1::Webhook webhook);
  future<v1::Webhook> pause_webhook(std::string name, std::string message = {});
  future<v1::Webhook> resume_webhook(std::string name, std::optional<event_seq> after = {});
  future<v1::Webhook> delete_webhook(std::string name);
  future<v1::WebhookPost> test_webhook(std::string name);
  future<v1::ListWebhooksResponse> list_webhooks(std::string name = {});
  future<void> read_barrier();
  future<v1::StatusResponse> status(std::uint32_t activity_periods = 0);
  future<v1::GetTypeStatsResponse> type_stats(v1::GetTypeStatsRequest request = {});
  future<v1::CheckResponse> check();
  future<v1::ClusterStatusResponse> cluster_status();
  future<v1::ChangeClusterResponse> change_cluster(v1::ChangeClusterRequest request, milliseconds timeout);
  future<v1::CreateTokenResponse> create_token(v1::CreateTokenRequest request);
  future<v1::ListTokensResponse> list_tokens();
  future<v1::RevokeTokenResponse> revoke_token(std::string name);
  future<v1::CreateTaskTokenResponse> create_task_token(task_id id, milliseconds lifetime = {});

  future<v1::Limit> set_limit(v1::Limit limit);
  future<v1::Limit> delete_limit(std::string name);
  future<std::int64_t> hold_limit(std::string name, std::string key, milliseconds length, std::string message = {});
  future<v1::ListLimitsResponse> list_limits(v1::ListLimitsRequest request = {});
  future<v1::GetLimitResponse> get_limit(v1::GetLimitRequest request);
  future<v1::Queue> set_queue(v1::Queue queue);
  future<v1::Queue> pause_queue(std::string name, std::string message = {});
  future<v1::Queue> resume_queue(std::string name, std::string message = {});
  future<v1::Queue> delete_queue(std::string name);
  future<v1::ListQueuesResponse> list_queues(v1::ListQueuesRequest request = {});
  future<v1::Hold> create_hold(std::string name, std::string message = {});
  future<v1::Hold> release_hold(std::string name, std::string message = {});
  future<v1::ListHoldsResponse> list_holds(v1::ListHoldsRequest request = {});

  future<v1::BulkChange> start_bulk_change(v1::BulkChange change);
  future<v1::BulkChange> stop_bulk_change(std::uint64_t id);
  future<v1::BulkChange> get_bulk_change(std::uint64_t id);
  future<v1::ListBulkChangesResponse> list_bulk_changes(v1::ListBulkChangesRequest request = {});

  future<v1::SetScheduleResponse> set_schedule(v1::SetScheduleRequest request);
  future<v1::GetScheduleResponse> get_schedule(std::string name, std::uint32_t next_count = 0);
  future<v1::ListSchedulesResponse> list_schedules(v1::ListSchedulesRequest request = {});
  future<v1::DeleteScheduleResponse> delete_schedule(std::string name);
  future<v1::PauseScheduleResponse> pause_schedule(std::string name, std::string message = {});
  future<v1::ResumeScheduleResponse> resume_schedule(std::string name);
  future<v1::TriggerScheduleResponse> trigger_schedule(v1::TriggerScheduleRequest request);

  future<v1::SubmitPlanFileResponse> submit_plan_file(v1::SubmitPlanFileRequest request);
  future<v1::DefinePlanResponse> define_plan(v1::DefinePlanRequest request);
  future<v1::GetDefinitionResponse> get_definition(std::string name, std::uint32_t version = 0);
  future<v1::ListDefinitionsResponse> list_definitions(v1::ListDefinitionsRequest request = {});
  future<v1::DeleteDefinitionResponse> delete_definition(std::string name);
  future<v1::RunDefinitionResponse> run_definition(v1::RunDefinitionRequest request);
  future<v1::ListDefinitionRunsResponse> list_definition_runs(v1::ListDefinitionRunsRequest request);

 private:
  std::shared_ptr<channel> channel_;
};

/// Called on the caller's thread while a backup is fetched: the bytes that have come, of all.
using backup_progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

/// What client::backup_with_files() has written.
struct backup_summary {
  std::uint64_t bytes = 0;           // of the backup
  std::uint64_t piece_bytes = 0;     // the part of them that is the content of files
  std::uint64_t pieces = 0;          // that the backup contains
  std::uint64_t pieces_missing = 0;  // that the file store has lost, so that the backup lacks them too
};

/// Called on the caller's thread once the backup is on disk. If it fails, so does the backup, and the node does not
/// record it as its last one. The file stays.
using backup_check = std::function<result<void>(const backup_summary& written)>;

/// A connection to hive. Thread-safe: share one among all threads; calls that are in flight at the same time
/// travel together. Connects by itself and again after a loss; a call waits for that within its timeout. In a cluster
/// it finds the node that leads and follows it. With client_config::prefer "any" it stays at the first node that
/// answers: reads and subscriptions work there, changes fail with not_leader (the error's field is the leader's
/// HOST:PORT) unless that node leads.
///
/// Every call ends within client_config::total_timeout_ms. Reads, creates (by idempotency key; one is generated
/// when the caller gave none) and changes that can be repeated are retried until then, also while the node says
/// resource_exhausted without a field: with one it is about what was asked for, such as a full queue, or about a full
/// storage. A key that was used with other content is already_exists, naming the task or plan that has it. retry_task
/// and publish are sent once: if the connection breaks before the answer they fail with unavailable, and may or may not
/// have happened.
///
/// `expected_revision`, of what a get or list answered, makes a change only if nothing has changed since; else it fails
/// with failed_precondition and that field, also if what changed it was an earlier try of the same call.
///
/// Errors common to all: invalid_argument (with the field), unavailable (no connection), deadline_exceeded,
/// resource_exhausted, failed_precondition (refused by the state of things, or another protocol version).
class client {
 public:
  explicit client(std::shared_ptr<channel> connection);
  ~client();
  client(const client&) = delete;
  client& operator=(const client&) = delete;

  [[nodiscard]] async_client async();

  // ---- tasks: each change is durable when the call returns -----------------------------------

  result<task_change> create_task(v1::TaskSpec spec);
  /// `payload`: JSON.
  result<task_change> create_task(std::string type, std::string payload, std::string title = {},
                                  std::int32_t priority = 0);
  /// Any number of tasks, in as few messages as fit.
  batch_result<task_change> create_tasks(std::vector<v1::TaskSpec> specs);
  result<v1::Task> get_task(task_id id, task_parts parts = {});
  batch_result<v1::Task> get_tasks(std::vector<task_id> ids, task_parts parts = {});
  /// Drives a task by hand: queued -> running -> completed or failed. If an answer is lost, the update is sent again;
  /// if that is refused because the task is in the wanted state already, set by a client and at the expected attempt,
  /// the answer is success with is_replay. Name the attempt (to start a task: its attempt before, from get_task) to
  /// tell your own update from another client's; attempt 0 takes any for yours, as does starting a task for the first
  /// time.
  result<task_change> update_task_status(v1::TaskStatusUpdate update);
  result<task_change> update_task_status(task_id id, v1::TaskState state, std::string message = {});
  result<v1::ListTasksResponse> list_tasks(v1::ListTasksRequest request);
  result<v1::ListTasksResponse> get_tasks_by_status(v1::TaskState state, const page_request& page = {});
  result<v1::ListTasksResponse> get_queued_tasks(const page_request& page = {});
  /// Scheduled, blocked or queued.
  result<v1::ListTasksResponse> get_pending_tasks(const page_request& page = {});
  /// Queued tasks end at once, running ones when their handler confirms or `grace` (0: the node's setting) ends.
  result<task_change> cancel_task(task_id id, std::string message = {}, milliseconds grace = {},
                                  std::string expected_revision = {});
  result<task_change> retry_task(task_id id, std::string expected_revision = {});
  /// Gives a task that waits another queue, priority or earliest start. failed_precondition if it runs or has ended.
  result<task_change> move_task(task_id id, task_place to, std::string expected_revision = {});
  /// Removes a final task before its retention ends.
  result<task_change> purge_task(task_id id, std::string expected_revision = {});
  result<v1::GetTaskLogsResponse> get_task_logs(task_id id, std::uint64_t offset = 0, std::uint32_t limit_bytes = 0);
  /// Why is it not running yet?
  result<v1::ExplainTaskResponse> explain_task(task_id id);
  /// Blocks until the task is final and answers it with its result; deadline_exceeded after `timeout`.
  result<v1::Task> wait_task(task_id id, milliseconds timeout);

  // ---- durable functions -----------------------------------------------------------------------

  /// As cancel_task, but a durable function gets no time to undo its work.
  result<task_change> cancel_task_now(task_id id, std::string message = {}, std::string expected_revision = {});
  /// One page of a task's journal.
  result<v1::GetJournalResponse> journal(v1::GetJournalRequest request);
  /// Sends a signal once: an idempotency key is generated if the request has none. failed_precondition if the task has
  /// ended; resource_exhausted if it has too many signals that it has not taken.
  result<v1::SignalTaskResponse> signal(v1::SignalTaskRequest request);
  /// The reply to a signal that was sent with `is_request`. In this read and the next two, `wait_ms` waits for news. It
  /// must be shorter than the setting request_timeout_ms.
  result<v1::GetReplyResponse> reply(v1::GetReplyRequest request);
  /// The values that a durable function has published.
  result<v1::GetPublishedResponse> published(v1::GetPublishedRequest request);
  /// One page of a durable function's stream.
  result<v1::GetStreamResponse> stream(v1::GetStreamRequest request);
  /// Approves or rejects. failed_precondition: no such approval is open; permission_denied: others have to answer. Not
  /// sent again after a lost connection.
  result<v1::ApproveTaskResponse> approve(v1::ApproveTaskRequest request);
  /// Sets the outcome of a step of a workflow or plan. failed_precondition: a try may be running, or later work depends
  /// on the old outcome.
  result<v1::ResolveStepResponse> resolve(v1::ResolveStepRequest request);
  /// Creates a new task that starts with a part of a finished task's journal.
  result<v1::RerunTaskResponse> rerun(v1::RerunTaskRequest request);

  // ---- workers ---------------------------------------------------------------------------------

  /// Registers a worker by hand: nothing is pushed to it, and only heartbeats keep it active. A process that
  /// executes tasks uses hive::worker (client/worker.hpp) instead.
  result<v1::RegisterWorkerResponse> register_worker(v1::WorkerSpec spec);
  result<v1::HeartbeatResponse> update_worker_heartbeat(worker_id id);
  result<v1::HeartbeatResponse> heartbeat(v1::HeartbeatRequest request);
  /// Of a worker that is known by its name, and whether it takes new tasks from now on (active) or not (draining).
  /// Answers its state.
  result<v1::WorkerState> heartbeat(std::string worker_name, v1::WorkerState wanted = v1::WORKER_STATE_ACTIVE);
  result<v1::ListWorkersResponse> get_active_workers(std::uint32_t limit = 0, worker_id after = {});
  result<v1::ListWorkersResponse> list_workers(v1::ListWorkersRequest request);
  /// Counts the tasks for the described kind of worker, and the workers that they need.
  result<v1::GetDemandResponse> get_demand(v1::GetDemandRequest request);
  result<v1::Worker> get_worker(worker_id id);
  result<v1::Worker> get_worker(std::string name);
  result<v1::WorkerState> drain_worker(worker_id id, bool undrain = false, std::string expected_revision = {});
  /// The versions of the workers' code that have workers, unfinished runs or a drain.
  result<v1::ListWorkerVersionsResponse> list_worker_versions();
  /// Gives the workers of a version only the runs that are pinned to it.
  result<v1::WorkerVersion> drain_version(std::string version, bool undrain = false);
  /// Answers how many of its tasks were queued again.
  result<std::uint32_t> deregister_worker(worker_id id, std::string expected_revision = {});

  // ---- plans -----------------------------------------------------------------------------------

  /// Makes an existing task the parent of a plan. Large documents are sent in parts.
  result<v1::CreatePlanResponse> create_planned_subtasks_from_plan(task_id parent, v1::PlanDocument document,
                                                                   std::string idempotency_key = {});
  /// Of a plan of very many steps, in a tenth of the memory.
  result<v1::CreatePlanResponse> create_planned_subtasks_from_plan(task_id parent, packed_plan plan,
                                                                   std::string idempotency_key = {});
  /// Creates the parent as well.
  result<v1::CreatePlanResponse> submit_plan(v1::PlanDocument document, plan_options options = {});
  result<v1::CreatePlanResponse> submit_plan(packed_plan plan, plan_options options = {});
  result<v1::GetPlanStatusResponse> get_execution_plan_status(plan_id id, bool with_steps = true,
                                                              std::uint32_t steps_offset = 0,
                                                              std::uint32_t steps_limit = 0);
  /// All that can be asked for, columns too.
  result<v1::GetPlanStatusResponse> get_execution_plan_status(v1::GetPlanStatusRequest request);
  result<v1::CheckDependenciesResponse> check_subtask_dependencies(task_id step);
  /// The ready step with the highest priority; `step` is absent if none is ready now.
  result<v1::GetNextStepResponse> get_next_planned_subtask(plan_id id);
  result<v1::ListPlansResponse> list_plans(v1::ListPlansRequest request = {});
  result<v1::PlanState> pause_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  result<v1::PlanState> resume_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  /// Steps that run after a cancel, and `finally` steps, still do.
  result<v1::PlanState> cancel_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  /// They do not.
  result<v1::PlanState> cancel_whole_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  /// Restarts the failed steps of a failed or canceled plan; completed steps keep their results.
  result<v1::PlanState> retry_plan(plan_id id, std::string message = {}, std::string expected_revision = {});
  /// Approves or rejects. not_found: no such step; failed_precondition: it is no approval, does not wait yet, or has
  /// been answered; permission_denied: others have to answer. Not sent again after a lost connection.
  result<v1::AnswerStepResponse> answer_step(v1::AnswerStepRequest request);
  /// Starts a new plan that reuses the results of a finished one, or with `dry_run` only says what it would reuse.
  /// failed_precondition: the plan has not ended.
  result<v1::RerunPlanResponse> rerun_plan(v1::RerunPlanRequest request);
  /// explain_task by the name of a step; NAME[INDEX] is an item.
  result<v1::ExplainTaskResponse> explain_step(plan_id plan, std::string step);
  /// Blocks until the plan is final; deadline_exceeded after `timeout`.
  result<v1::Plan> wait_plan(plan_id id, milliseconds timeout);

  // ---- limits and queues: what holds up tasks besides workers (docs/use/queues-and-limits.md) ----

  /// Makes it, or replaces all its settings. What runs goes on, also beyond a lower limit.
  result<v1::Limit> set_limit(v1::Limit limit);
  /// It holds up nothing any more. not_found if nobody has set it.
  result<v1::Limit> delete_limit(std::string name);
  /// Nothing that asks for this key starts for so long; 0 ends that. Of several holds the one counts that ends last.
  /// Answers when it ends, in ms since 1970; 0: it is not held.
  result<std::int64_t> hold_limit(std::string name, std::string key, milliseconds length, std::string message = {});
  result<v1::ListLimitsResponse> list_limits(v1::ListLimitsRequest request = {});
  /// With its keys, and the tasks that hold them. not_found if nobody has set it and no task asks for it.
  result<v1::GetLimitResponse> get_limit(v1::GetLimitRequest request);
  /// Makes it, or replaces all its settings; whether it is paused stays.
  result<v1::Queue> set_queue(v1::Queue queue);
  /// Nothing of it starts, until resume_queue. What runs goes on.
  result<v1::Queue> pause_queue(std::string name, std::string message = {});
  result<v1::Queue> resume_queue(std::string name, std::string message = {});
  /// Forgets its settings; its tasks stay. not_found if it has none.
  result<v1::Queue> delete_queue(std::string name);
  result<v1::ListQueuesResponse> list_queues(v1::ListQueuesRequest request = {});
  /// Nothing starts of what the name says, until release_hold: "queue:night" (as pause_queue), "type:resize" or
  /// "label:team=web". What runs goes on.
  result<v1::Hold> create_hold(std::string name, std::string message = {});
  /// Answers the hold that has ended.
  result<v1::Hold> release_hold(std::string name, std::string message = {});
  result<v1::ListHoldsResponse> list_holds(v1::ListHoldsRequest request = {});

  // ---- changes of all tasks that a filter finds ------------------------------------------------

  /// Answers at once; the cluster makes the changes by and by, whatever becomes of the caller. Each call starts another
  /// one. resource_exhausted while 100 are under way.
  result<v1::BulkChange> start_bulk_change(v1::BulkChange change);
  /// What it has not come to stays as it is.
  result<v1::BulkChange> stop_bulk_change(std::uint64_t id);
  /// How far it is. not_found a day after its end.
  result<v1::BulkChange> get_bulk_change(std::uint64_t id);
  result<v1::ListBulkChangesResponse> list_bulk_changes(v1::ListBulkChangesRequest request = {});

  // ---- events and node -------------------------------------------------------------------------

  [[nodiscard]] std::shared_ptr<event_bus> get_async_event_bus();
  result<event_seq> publish(v1::TaskEvent event);
  result<event_seq> publish(v1::WorkflowEvent event);
  result<subscription> subscribe(subscribe_options options);
  result<subscription> subscribe(subscribe_options options, event_callback on_event,
                                 subscription_end_callback on_end = {});
  result<v1::ReadEventsResponse> read_events(v1::ReadEventsRequest request);
  /// Events that the cluster posts to an address (docs/use/webhooks.md). Makes it, or replaces url, filter
  /// and secret; the answer has a new secret only. permission_denied without the role operator, as for the next four.
  result<v1::Webhook> set_webhook(v1::Webhook webhook);
  result<v1::Webhook> pause_webhook(std::string name, std::string message = {});
  /// `after`: begins again behind this event of the past.
  result<v1::Webhook> resume_webhook(std::string name, std::optional<event_seq> after = {});
  result<v1::Webhook> delete_webhook(std::string name);
  /// Posts one test event. Returns the receiver's status, or the reason why there was no response.
  result<v1::WebhookPost> test_webhook(std::string name);
  /// By name, without secrets; not_found for a name that none has.
  result<v1::ListWebhooksResponse> list_webhooks(std::string name = {});
  /// Reads that follow show everything that was acknowledged, to anyone, before this call; for as long as the
  /// connection holds. With client_config::reads "linearizable" every read does this by itself.
  result<void> read_barrier();
  /// `activity_periods`: also what tasks did in the last so many times 5 s, at most 180.
  result<v1::StatusResponse> status(std::uint32_t activity_periods = 0);
  result<v1::GetTypeStatsResponse> type_stats(v1::GetTypeStatsRequest request = {});
  /// Proves the node's tables consistent; takes seconds on a large node, so its timeout is ten minutes.
  result<v1::CheckResponse> check();
  /// The cluster as the connected node knows it; a node that stands alone says so in `role`.
  result<v1::ClusterStatusResponse> cluster_status();
  /// Changes the members, or who leads; answered when it is done, which may take as long as a copy of the state takes
  /// to travel. Sent once: after unavailable or deadline_exceeded look at cluster_status. not_leader from a node that
  /// does not lead (the error's field is the leader's HOST:PORT), permission_denied without the role operator.
  result<v1::ChangeClusterResponse> change_cluster(v1::ChangeClusterRequest request, milliseconds timeout);
  /// A token for the HTTP API; its secret is in the answer and nowhere else. Sent once: after unavailable or
  /// deadline_exceeded look at list_tokens. already_exists: the name is taken; resource_exhausted: there are 1,000;
  /// permission_denied without the role admin.
  result<v1::CreateTokenResponse> create_token(v1::CreateTokenRequest request);
  result<v1::ListTokensResponse> list_tokens();
  /// not_found if there is none of this name (any more).
  result<v1::RevokeTokenResponse> revoke_token(std::string name);
  /// A signed token with which a browser can read one task's status, published state and stream over HTTP.
  /// `lifetime`: at most 1 h; 0 means 15 min.
  result<v1::CreateTaskTokenResponse> create_task_token(task_id id, milliseconds lifetime = {});

  // ---- schedules (docs/use/schedules.md) -------------------------------------------------------

  /// Makes it, or replaces the spec of the one with this name; the answer says when it fires next. already_exists with
  /// is_new: there is another one; failed_precondition with expected_revision: it has changed, or there are
  /// 100,000 schedules.
  result<v1::SetScheduleResponse> set_schedule(v1::SetScheduleRequest request);
  /// With what it makes, what became of its last times, and the next ones (0 to 1,000).
  result<v1::GetScheduleResponse> get_schedule(std::string name, std::uint32_t next_count = 0);
  /// By name, without payloads and steps.
  result<v1::ListSchedulesResponse> list_schedules(v1::ListSchedulesRequest request = {});
  /// What it has made stays. Sent once: after unavailable or deadline_exceeded look whether it is there.
  result<v1::DeleteScheduleResponse> delete_schedule(std::string name);
  result<v1::PauseScheduleResponse> pause_schedule(std::string name, std::string message = {});
  /// From its next time on: what has passed meanwhile is not made up for.
  result<v1::ResumeScheduleResponse> resume_schedule(std::string name);
  /// Fires now, or for its times in a range of the past, whatever else runs. Sent once, as delete_schedule.
  result<v1::TriggerScheduleResponse> trigger_schedule(v1::TriggerScheduleRequest request);

  /// Has the node read a YAML or JSON plan file and submit it, or only check it. Errors name the line and the path.
  result<v1::SubmitPlanFileResponse> submit_plan_file(v1::SubmitPlanFileRequest request);
  /// Stores a plan as the next version of a definition, unless the newest version has the same content.
  result<v1::DefinePlanResponse> define_plan(v1::DefinePlanRequest request);
  /// Reads one version of a definition; 0 is the newest.
  result<v1::GetDefinitionResponse> get_definition(std::string name, std::uint32_t version = 0);
  /// Lists the newest version of each definition, by name.
  result<v1::ListDefinitionsResponse> list_definitions(v1::ListDefinitionsRequest request = {});
  /// Deletes all versions; the runs remain. failed_precondition while a schedule starts the definition. Sent once.
  result<v1::DeleteDefinitionResponse> delete_definition(std::string name);
  /// Starts a plan from a definition. Without an idempotency key it gets a random one, so that retries are safe.
  result<v1::RunDefinitionResponse> run_definition(v1::RunDefinitionRequest request);
  /// Lists a definition's runs, newest first.
  result<v1::ListDefinitionRunsResponse> list_definition_runs(v1::ListDefinitionRunsRequest request);

  /// Writes a consistent copy of the node's whole state to `file`: everything that was acknowledged before the call is
  /// in it. The node serves meanwhile. The bytes go to FILE.part, which gets its name (and replaces what has it) once
  /// it is complete and on disk. Answers the size. Blocks, for the copying and the way, however long they take.
  /// resource_exhausted: there are too many copies, or a disk is full; not_found: the folder does not exist, or the
  /// copy was lost again and again; invalid_argument: `file` is there and no regular file; already_exists: FILE.part is
  /// there. What is wrong with the file on this side has the field "file".
  result<std::uint64_t> backup(const std::filesystem::path& file, const backup_progress& on_progress = {});
  /// Like backup(), but the backup also contains the stored files.
  result<backup_summary> backup_with_files(const std::filesystem::path& file, const backup_progress& on_progress = {});
  /// Like backup() or backup_with_files(), but the backup counts only if it passes `check`.
  result<backup_summary> checked_backup(const std::filesystem::path& file, bool with_files, const backup_check& check,
                                        const backup_progress& on_progress = {});

  /// Waits until the link has said hello to the node that it is for and answers what the node said. unavailable after
  /// `timeout` with the reason of the last try; failed_precondition at once for another protocol version.
  result<v1::HelloResponse> wait_connected(milliseconds timeout);
  /// HOST:PORT of the node that it is connected to now; empty: none.
  [[nodiscard]] std::string endpoint() const;

 private:
  friend class file_client;  // client/files.hpp

  std::shared_ptr<channel> channel_;
  std::shared_ptr<event_bus> event_bus_;
};

/// Checks the settings and starts to connect; does not wait for it. invalid_argument names the setting.
result<std::shared_ptr<client>> connect(const config::client_config& settings);

/// The client of this process: settings from the file that HIVE_CONFIG names or ./hive.toml if there is one, then
/// the environment (HIVE_ENDPOINT, ...). Throws std::invalid_argument if the settings are wrong.
std::shared_ptr<client> get_client();

/// The event bus of get_client().
std::shared_ptr<event_bus> get_async_event_bus();

}  // namespace hive
