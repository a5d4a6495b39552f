#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "http_api/gateway_options.hpp"
#include "http_api/requests/admitted_caller.hpp"
#include "http_api/token_watch.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// Empty without an Authorization header. A header that is not understood must not be ignored: a local caller would get
/// its user's rights instead of the token's.
result<std::string> bearer_token(const http::request& request);

/// Finds out who has sent a request, and ends its exchange when those credentials do. Use it on the server's thread.
///
/// Failures: permission_denied if nobody knows the caller; not_found if the key of a JWT is unknown; any other if it
/// cannot be told now.
class authenticator {
 public:
  /// `options` must outlive it.
  authenticator(const gateway_options& options, timer_queue& timers);

  /// By certificate, API token, JWT or local user.
  [[nodiscard]] result<admitted_caller> admit(const http::request& request, const http::exchange_ptr& exchange) const;
  [[nodiscard]] result<admitted_caller> admit_jwt(const std::string& token, const http::exchange_ptr& exchange) const;
  /// Returns the task that the token is for.
  [[nodiscard]] result<task_id> admit_task_token(const std::string& token, const http::exchange_ptr& exchange) const;

 private:
  [[nodiscard]] result<admitted_caller> admit_api_token(const std::string& token,
                                                        const http::exchange_ptr& exchange) const;
  /// A local user, or the holder of the node token. `shown` may be empty.
  [[nodiscard]] result<gate::identity> admit_user(const std::string& shown, const http::exchange_ptr& exchange) const;

  const gateway_options& options_;
  const std::shared_ptr<token_watch> watch_;
};

/// Answers with a failure of the authenticator.
void refuse_caller(const http::exchange_ptr& exchange, const error& failure);

}  // namespace hive::gateway
