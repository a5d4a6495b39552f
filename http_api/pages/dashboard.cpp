#include "http_api/pages/dashboard.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "dashboard/files.hpp"

namespace hive::gateway {
namespace {

/// Nothing from elsewhere, and nothing that is not in one of our files.
constexpr const char* policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

/// First parts of the paths that the page itself understands.
constexpr std::array<std::string_view, 9> views{"tasks",     "plans",  "workers", "queues", "limits",
                                                "schedules", "events", "cluster", "login"};

bool is_view(std::string_view path) {
  const std::string_view first = path.substr(1, path.find('/', 1) - 1);
  return first.empty() || std::find(views.begin(), views.end(), first) != views.end();
}

}  // namespace

std::optional<http::answer> answer_dashboard(const http::request& request) {
  if (request.method != "GET" && request.method != "HEAD") return std::nullopt;
  const std::string_view path = request.path;
  if (!path.starts_with('/')) return std::nullopt;
  const auto* file = dashboard::find_file(path);
  if (file == nullptr && is_view(path)) file = dashboard::find_file("/index.html");
  if (file == nullptr) return std::nullopt;
  return http::answer{200,
                      std::string(file->content_type),
                      std::string(file->bytes),
                      {{"Cache-Control", file->is_lasting ? "public, max-age=31536000, immutable" : "no-cache"},
                       {"Content-Security-Policy", policy},
                       {"Referrer-Policy", "no-referrer"},
                       {"X-Content-Type-Options", "nosniff"}}};
}

}  // namespace hive::gateway
