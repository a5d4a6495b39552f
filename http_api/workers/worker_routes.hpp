#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "http_api/requests/api.hpp"
#include "http_api/workers/remote_worker.hpp"

namespace hive::gateway {

/// Workers that execute tasks over HTTP: /sessions and what is below it. A session whose worker is silent for longer
/// than the grace ends, as a lost connection of any worker. Thread-safe.
class worker_routes : public std::enable_shared_from_this<worker_routes> {
 public:
  explicit worker_routes(std::shared_ptr<channel> node) : node_(std::move(node)) {}

  void add_to(api& routes);
  /// Begins to look for silent ones.
  void start();

 private:
  using session_handler = void (*)(const std::shared_ptr<remote_worker>&, api_call);

  void open(const api_call& call);
  void close(const api_call& call);
  void serve(api_call call, session_handler answer);
  std::shared_ptr<remote_worker> find(const std::string& id);
  /// Forgets a session; nullptr if there is none. `mutex_` is held.
  std::shared_ptr<remote_worker> forget(const std::string& id);
  void sweep();

  const std::shared_ptr<channel> node_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<remote_worker>> workers_;  // by the session's id
  std::map<std::string, std::string> sessions_;                    // the same: the id by the worker's name
};

}  // namespace hive::gateway
