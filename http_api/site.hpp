#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The addresses under which the API may be reached: its own, and the public URL of a reverse proxy.
class site {
 public:
  /// `public_url`, `allowed_hosts` and `task_token_origins` are valid values of those settings. `allows_addresses`:
  /// every IP address counts as the node's own, too. That is safe, because a page can pass off only a name.
  site(std::string_view public_url, bool has_tls, const std::vector<std::string>& allowed_hosts, bool allows_addresses,
       const std::vector<std::string>& task_token_origins);

  /// A browser runs as one of our users and shows pages of strangers: a page may neither send requests here nor pass
  /// its own name off as this machine's. Returns permission_denied for another host or origin, and invalid_argument for
  /// a missing or repeated Host header.
  [[nodiscard]] result<void> check(const http::request& request) const;
  /// The same for a request with a task token, which may also come from one of the origins for those.
  [[nodiscard]] result<void> check_for_task_token(const http::request& request) const;
  [[nodiscard]] bool is_task_token_origin(std::string_view origin) const;

  /// Removes the public URL's path from the start of `path`, if the proxy has not done so already.
  void strip_prefix(std::string& path) const;

  /// The public URL's path without a final slash: "/hive", or empty.
  [[nodiscard]] const std::string& prefix() const { return prefix_; }

 private:
  [[nodiscard]] bool is_own_host(const std::string& host) const;
  /// Whether a Host header names this node itself, not a proxy.
  [[nodiscard]] bool is_own_address(const std::string& address) const;
  [[nodiscard]] result<void> check_host(const http::request& request) const;

  bool has_tls_;
  bool allows_addresses_;
  std::vector<std::string> allowed_hosts_;       // in lower case
  std::string origin_;                           // as browsers send it: lower case, and without a default port
  std::vector<std::string> task_token_origins_;  // in the same form
  std::string host_;
  std::string prefix_;
};

}  // namespace hive::gateway
