#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "client/app.hpp"
#include "client/worker.hpp"

namespace hive {

/// The serving side of an app: its handlers, and the worker that runs them. See app for the calls. Thread-safe.
class app_worker {
 public:
  /// The worker only borrows the handlers, so that stop() destroys them even if its session outlives the app.
  using handler_table = std::map<std::string, std::shared_ptr<const detail::handler_body>>;

  explicit app_worker(std::shared_ptr<detail::app_state> state) : state_(std::move(state)) {}

  /// The returned pointer expires when the handler is replaced.
  std::weak_ptr<const void> add(const std::string& type, detail::handler_body body);
  void remove(const std::string& type);
  void withdraw(const std::string& type, const std::string& why);
  void start();
  int work();
  void stop();
  [[nodiscard]] std::optional<error> worker_error() const;
  [[nodiscard]] handler_table workflows() const;
  /// Null until the worker has started.
  [[nodiscard]] worker_session* session() const;

 private:
  worker& launch(bool owns_process);
  /// Returns false if a hung thread is left.
  bool close();

  const std::shared_ptr<detail::app_state> state_;
  mutable std::mutex mutex_;
  handler_table handlers_;
  std::unique_ptr<worker> worker_;  // set once
  bool is_stopped_ = false;
};

}  // namespace hive
