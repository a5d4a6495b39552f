#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.hpp"
#include "client/network/timer_queue.hpp"
#include "http_api/jwt_verifier.hpp"
#include "http_api/token_lookups.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// Ends what is under way for a token once that is revoked or has expired: streams, waits, long transfers. Looks once a
/// second. Thread-safe.
class token_watch : public std::enable_shared_from_this<token_watch> {
 public:
  struct task_token {
    std::string text;
    auto operator<=>(const task_token&) const = default;
  };
  /// The hash of an API token's secret, a verified JWT, or a task token.
  using credential = std::variant<std::string, jwt_grant_ptr, task_token>;

  token_watch(token_lookups tables, timer_queue& timers) : tables_(std::move(tables)), timers_(timers) {}

  /// Before the first request.
  void start();
  void add(const credential& token, const http::exchange_ptr& request);

 private:
  void look();
  [[nodiscard]] result<void> check(const credential& token) const;

  const token_lookups tables_;
  timer_queue& timers_;
  std::mutex mutex_;
  std::map<credential, std::vector<std::weak_ptr<http::exchange>>> requests_;
};

}  // namespace hive::gateway
