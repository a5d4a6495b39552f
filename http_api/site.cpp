#include "http_api/site.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "config/config.hpp"
#include "wire/gate/streams/ip_address.hpp"

namespace hive::gateway {
namespace {

/// Without the port, and without the brackets of an IPv6 address.
std::string host_of(std::string_view address) {
  const bool is_ipv6 = address.starts_with('[');
  return to_lower(is_ipv6 ? address.substr(1, address.find(']') - 1) : address.substr(0, address.find(':')));
}

bool is_at_or_below(std::string_view path, std::string_view folder) {
  return path.starts_with(folder) && (path.size() == folder.size() || path[folder.size()] == '/');
}

/// As browsers send it: in lower case, and without a default port.
std::string normal_origin(std::string_view text) {
  std::string origin = to_lower(text);
  const std::string_view default_port = origin.starts_with("https:") ? ":443" : ":80";
  if (origin.ends_with(default_port)) origin.resize(origin.size() - default_port.size());
  return origin;
}

}  // namespace

site::site(std::string_view public_url, bool has_tls, const std::vector<std::string>& allowed_hosts,
           bool allows_addresses, const std::vector<std::string>& task_token_origins)
    : has_tls_(has_tls), allows_addresses_(allows_addresses) {
  for (const std::string& host : allowed_hosts) allowed_hosts_.push_back(to_lower(host));
  for (const std::string& origin : task_token_origins) task_token_origins_.push_back(normal_origin(origin));
  if (public_url.empty()) return;
  const std::size_t host_at = public_url.find("://") + 3;
  const std::size_t path_at = std::min(public_url.find('/', host_at), public_url.size());
  origin_ = normal_origin(public_url.substr(0, path_at));
  host_ = host_of(public_url.substr(host_at, path_at - host_at));
  prefix_ = public_url.substr(path_at);
  if (prefix_.ends_with('/')) prefix_.pop_back();
}

bool site::is_own_host(const std::string& host) const {
  return config::is_loopback(host) || (allows_addresses_ && gate::is_address(host)) ||
         std::find(allowed_hosts_.begin(), allowed_hosts_.end(), host) != allowed_hosts_.end();
}

bool site::is_own_address(const std::string& address) const {
  // With TLS the browser has checked the name.
  return has_tls_ || address.empty() || is_own_host(host_of(address));
}

result<void> site::check_host(const http::request& request) const {
  const std::size_t hosts = request.count_headers("Host");
  if (hosts > 1 || (hosts == 0 && !request.is_http_1_0))
    return error{errc::invalid_argument, "a request must have exactly one Host header", "Host"};
  const std::string address(request.header("Host"));
  if (!is_own_address(address) && (host_.empty() || host_of(address) != host_))
    return error{errc::permission_denied,
                 "this API only accepts requests addressed to localhost or to http.public_url, not to " + address +
                     "; to allow that name, add it to http.allowed_hosts",
                 "Host"};
  return {};
}

result<void> site::check(const http::request& request) const {
  if (auto checked = check_host(request); !checked) return checked;
  const std::string_view origin = request.header("Origin");
  if (origin.empty() || http::equals_in_any_case(origin, origin_)) return {};
  const std::string address(request.header("Host"));
  if (is_own_address(address) && http::equals_in_any_case(origin, (has_tls_ ? "https://" : "http://") + address))
    return {};
  return error{errc::permission_denied,
               "cross-origin requests are not allowed; behind a reverse proxy, set http.public_url", "Origin"};
}

result<void> site::check_for_task_token(const http::request& request) const {
  if (is_task_token_origin(request.header("Origin"))) return check_host(request);
  auto checked = check(request);
  if (checked || checked.failure().field != "Origin") return checked;
  return error{errc::permission_denied, "is not one of http.task_token_origins", "Origin"};
}

bool site::is_task_token_origin(std::string_view origin) const {
  return std::find(task_token_origins_.begin(), task_token_origins_.end(), origin) != task_token_origins_.end();
}

void site::strip_prefix(std::string& path) const {
  if (prefix_.empty() || !is_at_or_below(path, prefix_) || is_at_or_below(path, "/api/v1")) return;
  path = path.size() == prefix_.size() ? "/" : path.substr(prefix_.size());
}

}  // namespace hive::gateway
