#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"
#include "hive/v1/command.pb.h"
#include "hive/v1/limit.pb.h"
#include "hive/v1/token.pb.h"
#include "hive/v1/webhook.pb.h"

namespace hive::core {

/// Read-only views for the facades. All take one snapshot, keep no state and are safe to call from any
/// thread that owns its reader. Staged plans and their steps are invisible to all of them; so is a plan that is
/// being purged. A record that cannot be parsed is thrown as table_error data_loss, as the reader's own failures are.
/// Pages end early at 512 KiB, so that an answer fits a message.

result<v1::Task> get_task(const table_reader& tables, task_id id, bool with_payload, bool with_result);

/// Filters, pages, order by id (queued: priority, then id, as dispatch would). Looks at no more than
/// 100,000 entries a call; a page may then be short and still carry a token. invalid_argument for a bad
/// token, limit, state, label or title; not_found for an unknown plan. A worker's tasks are those that it holds. Queued
/// tasks of one plan or worker, and with newest_first, come by id. A token is good for the same filter and order only.
/// Counts are exact and O(types) by state and type, exact for a plan; else as many entries are looked at once more.
result<v1::ListTasksResponse> list_tasks(const table_reader& tables, const v1::ListTasksRequest& request,
                                         std::int64_t now_unix_ms);

/// Chunks from `offset` on, the first and last cut to what was asked for; limit_bytes is 1 to 512 KiB.
result<v1::GetTaskLogsResponse> get_task_logs(const table_reader& tables, const v1::GetTaskLogsRequest& request);

/// Counts cost O(unfinished steps + leases). At most 1,000 names of the critical path, the latest ones; at most 10,000
/// needs a step; what is left out is counted. With columns O(steps of the page), and only the first page has the plan.
result<v1::GetPlanStatusResponse> get_plan_status(const table_reader& tables, const v1::GetPlanStatusRequest& request);
/// Without critical paths. Looks at no more than 100,000 plans a call; a page may then be short.
result<v1::ListPlansResponse> list_plans(const table_reader& tables, const v1::ListPlansRequest& request,
                                         std::int64_t now_unix_ms);
/// One page of what the needs of a step left, each whole, in the order of the needs; limit is 1 to 10,000.
/// failed_precondition for a task that is no step, and for another attempt than the current one; unavailable if this
/// node has not applied that attempt yet.
result<v1::GetStepInputsResponse> get_step_inputs(const table_reader& tables, const v1::GetStepInputsRequest& request);
/// Nothing while the plan is paused or ends. O(queued tasks) or O(steps), whichever are fewer.
result<v1::GetNextStepResponse> get_next_step(const table_reader& tables, plan_id plan);
/// Unmet: every need that has not completed. Their views leave out the names of needs.
/// failed_precondition for a task that is no step.
result<v1::CheckDependenciesResponse> check_dependencies(const table_reader& tables, task_id step);

/// The task of a step, by its name, NAME[INDEX] of an item that has started, or the id of one of these. Else not_found.
result<task_id> find_step(const table_reader& tables, plan_id plan, const std::string& name);

/// The same of one that takes an answer, or has ended; failed_precondition says why it takes none.
result<task_id> find_approval(const table_reader& tables, plan_id plan, const std::string& name);

/// Durable part and the number of leases (slots_used, tasks_ahead); worker_registry lays the live part over it.
/// active_only: neither draining, lost nor gone.
result<v1::Worker> get_worker(const table_reader& tables, worker_id id);
result<v1::Worker> get_worker_by_name(const table_reader& tables, std::string_view name);
result<v1::ListWorkersResponse> list_workers(const table_reader& tables, const v1::ListWorkersRequest& request);

/// Events after `after_seq` that pass the filter, at most `limit`. `cursor` moves over the ones that do
/// not pass, too. Looks at no more than 100,000 events a call. failed_precondition with the first available
/// sequence in the message if events after the cursor have been purged.
result<v1::ReadEventsResponse> read_events(const table_reader& tables, const v1::ReadEventsRequest& request);

/// True if the event passes every part of the filter that is set.
bool is_match(const v1::EventFilter& filter, const v1::Event& event);
/// invalid_argument for a filter over the limits (1,000 entries a part) or with a malformed name.
result<void> validate_filter(const v1::EventFilter& filter);

/// SHA-256.
inline constexpr std::size_t token_hash_bytes = 32;
/// The token whose secret has this hash; nothing if there is none, or if it has expired by now. A look-up by hash tells
/// nobody a secret by its time: who cannot invert SHA-256 cannot choose the hash that is looked for.
std::optional<v1::Token> find_token(const table_reader& tables, std::string_view secret_hash, std::int64_t now_unix_ms);
/// All of them, by name.
v1::ListTokensResponse list_tokens(const table_reader& tables);

/// Without secrets, by name. not_found for a name that none has.
result<v1::ListWebhooksResponse> list_webhooks(const table_reader& tables, const v1::ListWebhooksRequest& request);

/// not_found for a limit that nobody has set and no task asks for. O(signatures + tasks that workers have).
result<v1::GetLimitResponse> get_limit(const table_reader& tables, const v1::GetLimitRequest& request);
/// Types that have tasks, or are paused, by name.
/// What the queue of a new task says of retries and time-outs, where the task says nothing. `asked`: its retry policy
/// as it came; that of the spec may have the node's defaults in the place of what is missing.
void take_queue_defaults(const table_reader& tables, const v1::RetryPolicy& asked, v1::TaskSpec& spec);

result<v1::GetBulkChangeResponse> get_bulk_change(const table_reader& tables, const v1::GetBulkChangeRequest& request);
result<v1::ListBulkChangesResponse> list_bulk_changes(const table_reader& tables,
                                                      const v1::ListBulkChangesRequest& request);
result<v1::ListHoldsResponse> list_holds(const table_reader& tables, const v1::ListHoldsRequest& request);

/// With what it makes, what became of its last times, and how much of it has not ended (at most 10,000 are counted).
/// Without the next times, which need a calendar.
result<v1::Schedule> get_schedule(const table_reader& tables, std::string_view name);
/// By name, without payloads and steps. Limit 1 to 1,000.
result<v1::ListSchedulesResponse> list_schedules(const table_reader& tables, const v1::ListSchedulesRequest& request);

/// Counts only (tasks, plans and workers by state, event range); O(types).
v1::StatusResponse summarize(const table_reader& tables);
struct usage_report;  // core/views/usage_summary.hpp
/// Adds to that what limits, queues and schedules have waiting. O(types).
void add_limits(const table_reader& tables, const usage_report& usage, v1::StatusResponse& status);

/// What explain needs to know of a worker that the tables do not say.
struct worker_liveness {
  bool is_connected = false;
  std::uint32_t slots_free = 0;
};

/// Why the task is where it is, from the durable state and live workers.
result<v1::ExplainTaskResponse> explain_task(const table_reader& tables, task_id id, std::int64_t now_unix_ms,
                                             const std::function<worker_liveness(worker_id)>& liveness);

}  // namespace hive::core
