#pragma once

#include <functional>
#include <memory>

#include "client/calls/channel.hpp"
#include "client/types.hpp"

namespace hive {

/// Ends a wait without calling its callback.
using wait_canceler = std::function<void()>;

/// Selects the events that end a task.
v1::EventFilter task_ends();

/// Answers the task once it is final, by a read that waits at the node. deadline_exceeded after `timeout`; any failure
/// of a read ends the wait.
void wait_for_task(const std::shared_ptr<channel>& owner, task_id id, milliseconds timeout,
                   std::function<void(result<v1::Task>)> done);
/// The same without reading the task. `done` is also called after a failure or the timeout. `caller`: for whom
/// the HTTP API waits, if that has a scope.
wait_canceler wait_for_task_end(const std::shared_ptr<channel>& owner, task_id id, milliseconds timeout,
                                std::function<void()> done, const v1::Caller& caller = {});
/// Answers as soon as one of the tasks is final, with all that are by then (at most 100, with what was asked of them),
/// or empty after `timeout`. An item whose task cannot be read tells why, and has its id. All reads are made for the
/// request's `caller`.
wait_canceler wait_for_any_task(const std::shared_ptr<channel>& owner, v1::GetTasksRequest asked, milliseconds timeout,
                                std::function<void(result<v1::GetTasksResponse>)> done);
/// Answers the plan once it is final, by its events. Fails as wait_for_task() does.
wait_canceler wait_for_plan(const std::shared_ptr<channel>& owner, plan_id id, milliseconds timeout,
                            std::function<void(result<v1::Plan>)> done, const v1::Caller& caller = {});

}  // namespace hive
