#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include "client/durable.hpp"
#include "client/worker.hpp"

namespace hive {

class channel;

/// An attempt on an app's worker. Unlike a task_context, a copy may outlive the handler and the worker. Thread-safe.
class app_attempt {
 public:
  explicit app_attempt(const task_context& running);
  /// The attempt of a rehearsal, which has neither a session nor a task.
  explicit app_attempt(durable::replayer& journal) : rehearsed_(&journal) {}

  /// Null once the worker is gone, and in a forked child.
  [[nodiscard]] std::shared_ptr<worker_session> session() const;
  [[nodiscard]] const std::shared_ptr<running_task>& task() const { return task_; }
  /// Null except in a rehearsal.
  [[nodiscard]] durable::replayer* rehearsed() const { return rehearsed_; }

  /// Call it when the workflow no longer waits for the thread of a step. That thread owns `life`, and counts as a hung
  /// handler from the end of the kill grace until it releases it.
  void abandon_step(std::string step, std::weak_ptr<void> life) const;
  /// Reports the ending that the journal has fixed, and blocks the handler's thread for ever as a hung handler. Call it
  /// on that thread, without the replayer's lock.
  [[noreturn]] void retire_thread() const;

 private:
  std::weak_ptr<worker_session> session_;
  std::shared_ptr<running_task> task_;
  durable::replayer* rehearsed_ = nullptr;
};

/// What an exception of an app's handler or step means: its message and type, and whether and when it is retried.
task_failure failure_of(const std::exception_ptr& thrown);

/// Tells, while it lives, whose code runs on this thread, so that calls that would deadlock or repeat are refused.
class handler_scope {
 public:
  enum class kind : std::uint8_t { task_or_step, workflow };

  handler_scope(app_attempt running, kind what, std::stop_token stop = {});
  ~handler_scope();
  handler_scope(const handler_scope&) = delete;
  handler_scope& operator=(const handler_scope&) = delete;

  /// Throws in a workflow's body, where each replay would repeat `call`, such as "app.submit".
  static void check_outside_workflow(std::string_view call);
  [[nodiscard]] static bool is_in_handler_of(const worker_session* session);
  /// The attempt whose code runs on this thread. Only valid in a handler.
  [[nodiscard]] static const app_attempt& current_attempt();
  /// Tells the task or step on this thread to stop. Elsewhere it never does.
  [[nodiscard]] static std::stop_token current_stop_token();
  /// Whether a task or a step runs on this thread.
  [[nodiscard]] static bool is_in_task();
  /// Throws hive::failure in a task or step whose worker could run this unfinished task of the cluster behind `calls`.
  static void check_wait(channel& calls, task_id id, const v1::TaskSpec& spec);

 private:
  const app_attempt attempt_;
  const kind kind_;
  const std::stop_token stop_;
  const handler_scope* const outer_;
};

}  // namespace hive
