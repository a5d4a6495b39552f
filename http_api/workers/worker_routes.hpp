#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http_api/requests/api.hpp"
#include "http_api/workers/remote_worker.hpp"
#include "wire/schema/owner_name.hpp"

namespace hive::gateway {

/// The routes below /sessions, for workers that run tasks over HTTP. A request is read on the thread that handles it;
/// the sessions belong to the thread of runtime::post.
class worker_routes {
 public:
  using session_step = std::function<void(const std::shared_ptr<remote_worker>&, const json_pool_ptr&)>;

  explicit worker_routes(api& routes);
  /// Ends all sessions. Call it on their thread, when no more requests can arrive.
  void end_all();
  /// As remote_worker::take_hold, for the session in a request's path; null if there is none. Call it on their thread.
  [[nodiscard]] silence_clock::hold hold_session_of(std::string_view path, const gate::identity& who) const;

 private:
  /// Tells the callers of sessions apart.
  struct session_owner {
    std::string subject;
    std::vector<std::string> task_types;
    std::vector<std::string> queues;

    explicit session_owner(const gate::identity& who)
        : subject(schema::owner_name(who)), task_types(who.task_types), queues(who.queues) {}
    bool operator==(const session_owner&) const = default;
    /// A caller with a scope may use only its own sessions.
    [[nodiscard]] bool may_use(const session_owner& opener) const {
      return (task_types.empty() && queues.empty()) || *this == opener;
    }
  };
  struct session {
    std::shared_ptr<remote_worker> worker;
    session_owner opener;
  };

  /// Null if there is no such session, or this caller may not use it.
  [[nodiscard]] std::shared_ptr<remote_worker> find_session(const std::string& id, const session_owner& caller) const;
  void open(v1::RegisterWorkerRequest request, bool keeps_markers, const session_owner& opener,
            const http::exchange_ptr& exchange);
  /// Ends the sessions of this worker that `is_over` selects.
  void end_sessions(const std::string& name, const std::function<bool(const std::string& id, const session&)>& is_over);
  /// `read_step` turns a request into the step that its session takes.
  api::handler in_session(result<session_step> (*read_step)(api_call&));

  const std::shared_ptr<channel> node_;
  const json_pool_ptr pool_;
  std::map<std::string, session> workers_;                 // by the session's id
  std::set<std::pair<std::string, std::string>> by_name_;  // the worker's name, and the session's id
};

}  // namespace hive::gateway
