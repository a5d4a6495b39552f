#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/result.hpp"
#include "http_api/authenticator.hpp"
#include "http_api/events/event_streams.hpp"
#include "http_api/gateway_options.hpp"
#include "http_api/request_rate.hpp"
#include "http_api/requests/api.hpp"
#include "http_api/site.hpp"
#include "http_api/workers/worker_routes.hpp"
#include "wire/http/server.hpp"

namespace hive::gateway {

/// The HTTP API of a node. Its thread reads a request, sends it to the node's actors as a typed message, and writes the
/// response; large ones go through a json_pool. A member that does not lead forwards requests to the leader, as any
/// client would.
class gateway {
 public:
  /// unavailable if it cannot bind; as link::open for the client's settings.
  static result<std::unique_ptr<gateway>> open(gateway_options options);
  /// Ends all connections.
  ~gateway();
  gateway(const gateway&) = delete;
  gateway& operator=(const gateway&) = delete;

  [[nodiscard]] std::uint16_t port() const { return server_->port(); }
  /// Returns a function that queues a job for the HTTP thread. It may outlive the gateway; no job runs then.
  [[nodiscard]] std::function<void(std::function<void()>)> poster() const { return server_->poster(); }
  /// Ends all connections. False if a large request is still being worked on, for which the destructor will wait.
  bool close();

 private:
  explicit gateway(gateway_options options);
  /// Waits briefly for the responses to calls that are under way. Until then they keep the node's actors alive.
  void await_calls();
  /// Returns when the job has run.
  void run_on_server_thread(const std::function<void()>& job);
  result<void> listen();
  result<void> add_routes();

  // In dispatch.cpp.
  void handle(http::request request, const http::exchange_ptr& exchange);
  /// `may_wait`: a token that is refused may be one that has not reached this node yet.
  void admit(http::request request, const http::exchange_ptr& exchange, bool may_wait);
  /// Whether the request has a token of the cluster, and this node may not know all of those.
  [[nodiscard]] bool may_have_new_token(const http::request& request) const;
  /// Answers 401, or 503 if another node may know the request's token, so that the client asks there.
  void refuse_token(const http::request& request, const http::exchange_ptr& exchange, const error& failure) const;
  /// Admits the request a second time, once this node has had the time to catch up with the leader.
  void await_tokens(http::request request, const http::exchange_ptr& exchange);
  /// Handles the request once the keys of its JWT's issuer have been read again.
  void await_keys(http::request request, const http::exchange_ptr& exchange);
  void serve(http::request request, const http::exchange_ptr& exchange, admitted_caller who);
  /// Answers a request that follows `task` with a task token, or the preflight of such a request.
  void serve_task_token(http::request request, const http::exchange_ptr& plain, const std::string& token, task_id task,
                        bool may_wait);
  /// False: the exchange has its answer.
  [[nodiscard]] bool may_send_body(const http::request& head, const http::exchange_ptr& exchange) const;

  const gateway_options options_;
  const site site_;
  std::shared_ptr<runtime> runtime_;
  std::shared_ptr<channel> node_;  // to the leader
  std::shared_ptr<channel> own_;   // to this node, whatever its role
  std::shared_ptr<api> api_;       // answers under way ask whether it is still there
  std::shared_ptr<event_streams> events_;
  std::unique_ptr<worker_routes> workers_;
  std::unique_ptr<authenticator> callers_;
  request_rate rate_;       // of the server's thread
  bool is_closed_ = false;  // of the server's thread
  const json_pool_ptr pool_ = std::make_shared<json_pool>();
  std::unique_ptr<http::server> server_;  // first to end: it uses the others
};

}  // namespace hive::gateway
