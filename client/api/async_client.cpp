#include <utility>

#include "base/utf8.hpp"
#include "client/calls/call_batchers.hpp"
#include "client/calls/single_call.hpp"
#include "client/calls/waiter.hpp"
#include "client/client.hpp"

namespace hive {
namespace {

// Calls that walk whole tables.
constexpr milliseconds check_timeout{600'000};

task_change to_change(const v1::TaskResultItem& item) {
  return {{item.task_id()}, item.state(), item.is_replay(), {item.attempt()}, item.warning()};
}

/// Settles a promise from one item of a batch.
auto settle(const answer<task_change>& made) {
  return [promise = made.promise](const result<v1::TaskResultItem>& reply) {
    if (reply)
      promise->set_value(to_change(*reply));
    else
      promise->set_value(reply.failure());
  };
}

/// Collects the items of a bulk call, in order.
template <class Value>
struct bulk {
  explicit bulk(std::size_t size) : items(size), left(size) {}

  void set(std::size_t i, result<Value> item) {
    {
      std::lock_guard lock(mutex);
      items[i].emplace(std::move(item));
      if (--left > 0) return;
    }
    deliver();
  }
  void deliver() {
    std::vector<result<Value>> all;
    all.reserve(items.size());
    for (auto& item : items) all.push_back(std::move(*item));
    made.promise->set_value(std::move(all));
  }

  std::mutex mutex;
  std::vector<std::optional<result<Value>>> items;
  std::size_t left;
  answer<std::vector<result<Value>>> made;
};

v1::ListTasksRequest make_list(const page_request& page) {
  v1::ListTasksRequest request;
  request.set_limit(page.limit);
  request.set_page_token(page.token);
  request.set_newest_first(page.newest_first);
  request.set_type(page.type);
  return request;
}

result<v1::Task> to_task(result<v1::GetTaskItem> reply) {
  if (!reply) return reply.failure();
  return std::move(*reply->mutable_task());
}

/// A change of one task by a request that holds a list of them.
template <class Request>
std::future<result<task_change>> change_task(channel& owner, task_id id, std::string expected_revision,
                                             Request request) {
  using response = response_to<Request>;
  request.add_task_ids(id.value);
  request.set_expected_revision(std::move(expected_revision));
  const auto pick = [](const response& reply) -> result<task_change> {
    if (reply.items_size() != 1) return error{errc::internal, "the node's response has no item", {}};
    const auto& item = reply.items(0);
    if (!is_ok(item.status())) return to_error(item.status());
    return to_change(item);
  };
  answer<task_change> made;
  owner.start(std::move(request), repeat_of(*Request::descriptor()),
              [promise = made.promise, pick](const result<response>& reply) {
                promise->set_value(reply ? pick(*reply) : result<task_change>{reply.failure()});
              });
  return std::move(made.future);
}

}  // namespace

async_client::async_client(std::shared_ptr<channel> connection) : channel_(std::move(connection)) {}

async_client::future<task_change> async_client::create_task(v1::TaskSpec spec) {
  if (spec.idempotency_key().empty()) spec.set_idempotency_key(unique_key());
  answer<task_change> made;
  if (auto checked = check_texts(spec); !checked)
    made.promise->set_value(checked.failure());
  else
    channel_->batched().create->add(std::move(spec), settle(made));
  return std::move(made.future);
}

async_client::future<task_change> async_client::create_task(std::string type, std::string payload, std::string title,
                                                            std::int32_t priority) {
  auto spec = make_task(std::move(type), std::move(payload), std::move(title));
  spec.set_priority(priority);
  return create_task(std::move(spec));
}

async_client::future<std::vector<result<task_change>>> async_client::create_tasks(std::vector<v1::TaskSpec> specs) {
  auto all = std::make_shared<bulk<task_change>>(specs.size());
  auto ready = std::move(all->made.future);
  if (specs.empty()) {
    all->deliver();
    return ready;
  }
  const auto deadline = channel_->total_deadline();
  std::vector<batcher<create_policy>::entry> entries;
  entries.reserve(specs.size());
  for (std::size_t i = 0; i < specs.size(); ++i) {
    if (auto checked = check_texts(specs[i]); !checked) {
      all->set(i, checked.failure());
      continue;
    }
    if (specs[i].idempotency_key().empty()) specs[i].set_idempotency_key(unique_key());
    entries.push_back({std::move(specs[i]),
                       [all, i](const result<v1::TaskResultItem>& reply) {
                         all->set(i, reply ? result<task_change>(to_change(*reply)) : reply.failure());
                       },
                       deadline});
  }
  if (!entries.empty()) channel_->batched().create->add(std::move(entries));
  return ready;
}

async_client::future<v1::Task> async_client::get_task(task_id id, task_parts parts) {
  answer<v1::Task> made;
  channel_->batched().get->add(
      {id.value, parts.with_payload, parts.with_result},
      [promise = made.promise](result<v1::GetTaskItem> reply) { promise->set_value(to_task(std::move(reply))); });
  return std::move(made.future);
}

async_client::future<std::vector<result<v1::Task>>> async_client::get_tasks(std::vector<task_id> ids,
                                                                            task_parts parts) {
  auto all = std::make_shared<bulk<v1::Task>>(ids.size());
  auto ready = std::move(all->made.future);
  if (ids.empty()) {
    all->deliver();
    return ready;
  }
  const auto deadline = channel_->total_deadline();
  std::vector<batcher<get_policy>::entry> entries;
  entries.reserve(ids.size());
  for (std::size_t i = 0; i < ids.size(); ++i) {
    entries.push_back({{ids[i].value, parts.with_payload, parts.with_result},
                       [all, i](result<v1::GetTaskItem> reply) { all->set(i, to_task(std::move(reply))); },
                       deadline});
  }
  channel_->batched().get->add(std::move(entries));
  return ready;
}

async_client::future<task_change> async_client::update_task_status(v1::TaskStatusUpdate update) {
  answer<task_change> made;
  if (auto checked = check_texts(update); !checked)
    made.promise->set_value(checked.failure());
  else
    channel_->batched().update->add(std::move(update), settle(made));
  return std::move(made.future);
}

async_client::future<v1::ListTasksResponse> async_client::list_tasks(v1::ListTasksRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::ListTasksResponse> async_client::get_tasks_by_status(v1::TaskState state,
                                                                              const page_request& page) {
  auto request = make_list(page);
  request.add_states(state);
  return list_tasks(std::move(request));
}

async_client::future<v1::ListTasksResponse> async_client::get_queued_tasks(const page_request& page) {
  return get_tasks_by_status(v1::TASK_STATE_QUEUED, page);
}

async_client::future<v1::ListTasksResponse> async_client::get_pending_tasks(const page_request& page) {
  auto request = make_list(page);
  for (auto state : {v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_BLOCKED, v1::TASK_STATE_QUEUED})
    request.add_states(state);
  return list_tasks(std::move(request));
}

async_client::future<task_change> async_client::cancel_task(task_id id, std::string message, milliseconds grace,
                                                            std::string expected_revision) {
  answer<task_change> made;
  if (!is_utf8(message)) {
    made.promise->set_value(error{errc::invalid_argument, "must be UTF-8 text", "message"});
  } else if (expected_revision.empty()) {
    channel_->batched().cancel->add({id.value, std::move(message), grace.count()}, settle(made));
  } else {
    v1::CancelTasksRequest request;
    request.set_message(std::move(message));
    request.set_grace_ms(grace.count());
    return change_task(*channel_, id, std::move(expected_revision), std::move(request));
  }
  return std::move(made.future);
}

async_client::future<task_change> async_client::cancel_task_now(task_id id, std::string message,
                                                                std::string expected_revision) {
  if (!is_utf8(message)) return cancel_task(id, std::move(message));  // which refuses it
  v1::CancelTasksRequest request;
  request.set_message(std::move(message));
  request.set_is_immediate(true);
  return change_task(*channel_, id, std::move(expected_revision), std::move(request));
}

async_client::future<task_change> async_client::retry_task(task_id id, std::string expected_revision) {
  return change_task(*channel_, id, std::move(expected_revision), v1::RetryTasksRequest{});
}

async_client::future<task_change> async_client::move_task(task_id id, task_place to, std::string expected_revision) {
  v1::MoveTasksRequest request;
  request.set_queue(std::move(to.queue));
  if (to.priority) request.set_priority(*to.priority);
  if (to.version) request.set_to_version(*std::move(to.version));
  if (to.delay) request.set_delay_ms(to.delay->count());
  return change_task(*channel_, id, std::move(expected_revision), std::move(request));
}

async_client::future<task_change> async_client::purge_task(task_id id, std::string expected_revision) {
  return change_task(*channel_, id, std::move(expected_revision), v1::PurgeTasksRequest{});
}

async_client::future<v1::GetTaskLogsResponse> async_client::get_task_logs(task_id id, std::uint64_t offset,
                                                                          std::uint32_t limit_bytes) {
  v1::GetTaskLogsRequest request;
  request.set_task_id(id.value);
  request.set_offset(offset);
  request.set_limit_bytes(limit_bytes);
  return ask(*channel_, std::move(request));
}

async_client::future<v1::GetDemandResponse> async_client::get_demand(v1::GetDemandRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::ExplainTaskResponse> async_client::explain_task(task_id id) {
  v1::ExplainTaskRequest request;
  request.set_task_id(id.value);
  return ask(*channel_, std::move(request));
}

async_client::future<v1::Task> async_client::wait_task(task_id id, milliseconds timeout) {
  answer<v1::Task> made;
  wait_for_task(channel_, id, timeout,
                [promise = made.promise](result<v1::Task> task) { promise->set_value(std::move(task)); });
  return std::move(made.future);
}

async_client::future<v1::RegisterWorkerResponse> async_client::register_worker(v1::WorkerSpec spec) {
  v1::RegisterWorkerRequest request;
  if (spec.incarnation() == 0) spec.set_incarnation(channel_->connection().shared().incarnation());
  *request.mutable_spec() = std::move(spec);
  return ask(*channel_, std::move(request));
}

async_client::future<v1::HeartbeatResponse> async_client::update_worker_heartbeat(worker_id id) {
  v1::HeartbeatRequest request;
  request.set_worker_id(id.value);
  return heartbeat(std::move(request));
}

async_client::future<v1::HeartbeatResponse> async_client::heartbeat(v1::HeartbeatRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::WorkerState> async_client::heartbeat(std::string worker_name, v1::WorkerState wanted) {
  answer<v1::WorkerState> made;
  if (wanted != v1::WORKER_STATE_ACTIVE && wanted != v1::WORKER_STATE_DRAINING) {
    made.promise->set_value(error{errc::invalid_argument, "must be active or draining", "wanted"});
    return std::move(made.future);
  }
  v1::GetWorkerRequest request;
  request.set_name(std::move(worker_name));
  const auto finish = [promise = made.promise](const auto& reply) {
    promise->set_value(reply ? result<v1::WorkerState>{reply->state()} : reply.failure());
  };
  const auto beat = [owner = channel_, wanted, finish](const v1::Worker& found) {
    v1::HeartbeatRequest alive;
    alive.set_worker_id(found.id());
    owner->start(std::move(alive), repeat::always,
                 [owner, wanted, finish, id = found.id()](const result<v1::HeartbeatResponse>& reply) {
                   if (!reply || reply->state() == wanted) return finish(reply);
                   v1::DrainWorkerRequest change;
                   change.set_worker_id(id);
                   change.set_undrain(wanted == v1::WORKER_STATE_ACTIVE);
                   owner->start(std::move(change), repeat::always, finish);
                 });
  };
  channel_->start(std::move(request), repeat::always,
                  [promise = made.promise, beat](const result<v1::GetWorkerResponse>& found) {
                    if (!found) return promise->set_value(found.failure());
                    beat(found->worker());
                  });
  return std::move(made.future);
}

async_client::future<v1::ListWorkersResponse> async_client::get_active_workers(std::uint32_t limit, worker_id after) {
  v1::ListWorkersRequest request;
  request.set_active_only(true);
  request.set_limit(limit);
  request.set_after_id(after.value);
  return list_workers(std::move(request));
}

async_client::future<v1::ListWorkersResponse> async_client::list_workers(v1::ListWorkersRequest request) {
  return ask(*channel_, std::move(request));
}

namespace {
v1::Worker to_worker(v1::GetWorkerResponse& reply) { return std::move(*reply.mutable_worker()); }
}  // namespace

async_client::future<v1::Worker> async_client::get_worker(worker_id id) {
  v1::GetWorkerRequest request;
  request.set_worker_id(id.value);
  return ask_for(*channel_, std::move(request), to_worker);
}

async_client::future<v1::Worker> async_client::get_worker(std::string name) {
  v1::GetWorkerRequest request;
  request.set_name(std::move(name));
  return ask_for(*channel_, std::move(request), to_worker);
}

async_client::future<v1::ListWorkerVersionsResponse> async_client::list_worker_versions() {
  return ask(*channel_, v1::ListWorkerVersionsRequest{});
}

async_client::future<v1::WorkerVersion> async_client::drain_version(std::string version, bool undrain) {
  v1::DrainVersionRequest request;
  request.set_version(std::move(version));
  request.set_undrain(undrain);
  return ask_for(*channel_, std::move(request), [](const v1::DrainVersionResponse& reply) { return reply.version(); });
}

async_client::future<v1::WorkerState> async_client::drain_worker(worker_id id, bool undrain,
                                                                 std::string expected_revision) {
  v1::DrainWorkerRequest request;
  request.set_worker_id(id.value);
  request.set_undrain(undrain);
  request.set_expected_revision(std::move(expected_revision));
  return ask_for(*channel_, std::move(request), [](const v1::DrainWorkerResponse& reply) { return reply.state(); });
}

async_client::future<std::uint32_t> async_client::deregister_worker(worker_id id, std::string expected_revision) {
  v1::DeregisterWorkerRequest request;
  request.set_worker_id(id.value);
  request.set_expected_revision(std::move(expected_revision));
  return ask_for(*channel_, std::move(request),
                 [](const v1::DeregisterWorkerResponse& reply) { return reply.tasks_requeued(); });
}

async_client::future<event_seq> async_client::publish(v1::TaskEvent event) {
  return event_bus(channel_).publish_async(std::move(event));
}
async_client::future<event_seq> async_client::publish(v1::WorkflowEvent event) {
  return event_bus(channel_).publish_async(std::move(event));
}

async_client::future<v1::ReadEventsResponse> async_client::read_events(v1::ReadEventsRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<void> async_client::read_barrier() {
  answer<void> made;
  channel_->start(v1::ReadBarrierRequest{}, repeat::always,
                  [promise = made.promise](const result<v1::ReadBarrierResponse>& reply) {
                    promise->set_value(reply ? result<void>{} : result<void>{reply.failure()});
                  });
  return std::move(made.future);
}

async_client::future<v1::StatusResponse> async_client::status(std::uint32_t activity_periods) {
  v1::StatusRequest request;
  request.set_activity_periods(activity_periods);
  return ask(*channel_, std::move(request));
}

async_client::future<v1::GetTypeStatsResponse> async_client::type_stats(v1::GetTypeStatsRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::CheckResponse> async_client::check() {
  return ask(*channel_, v1::CheckRequest{}, repeat::always, check_timeout);
}

async_client::future<v1::ClusterStatusResponse> async_client::cluster_status() {
  return ask(*channel_, v1::ClusterStatusRequest{});
}

async_client::future<v1::ChangeClusterResponse> async_client::change_cluster(v1::ChangeClusterRequest request,
                                                                             milliseconds timeout) {
  return ask(*channel_, std::move(request), repeat::never, timeout);
}

}  // namespace hive
