#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The addresses under which the API may be reached: its own, and the public URL of a reverse proxy.
class site {
 public:
  /// `public_url` is a valid value of the setting http.public_url.
  site(std::string_view public_url, bool has_tls);

  /// A browser runs as one of our users and shows pages of strangers: a page may neither send requests here nor pass
  /// its own name off as this machine's. Returns permission_denied for another host or origin, and invalid_argument for
  /// a missing or repeated Host header.
  [[nodiscard]] result<void> check(const http::request& request) const;

  /// Removes the public URL's path from the start of `path`, if the proxy has not done so already.
  void strip_prefix(std::string& path) const;

  /// The public URL's path without a final slash: "/hive", or empty.
  [[nodiscard]] const std::string& prefix() const { return prefix_; }

 private:
  bool has_tls_;
  std::string origin_;  // as browsers send it: lower case, and without a default port
  std::string host_;
  std::string prefix_;
};

}  // namespace hive::gateway
