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
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'self'; "
    "form-action 'none'; frame-ancestors 'none'";

/// First parts of the paths that the page itself understands.
constexpr std::array<std::string_view, 12> views{"tasks",  "plans",   "workers", "queues",      "limits", "schedules",
                                                 "events", "cluster", "login",   "definitions", "search", "types"};

bool is_view(std::string_view path) {
  const std::string_view first = path.substr(1, path.find('/', 1) - 1);
  return first.empty() || std::find(views.begin(), views.end(), first) != views.end();
}

/// All URLs of the page are relative to its base element.
std::string start_page(std::string page, const std::string& prefix) {
  constexpr std::string_view base = "<base href=\"";
  if (const auto at = page.find(base); at != std::string::npos) page.insert(at + base.size(), prefix);
  return page;
}

}  // namespace

std::optional<http::answer> answer_dashboard(const http::request& request, const std::string& prefix) {
  if (request.method != "GET" && request.method != "HEAD") return std::nullopt;
  const std::string_view path = request.path;
  if (!path.starts_with('/')) return std::nullopt;
  const auto* file = dashboard::find_file(path);
  if (file == nullptr && is_view(path)) file = dashboard::find_file("/index.html");
  if (file == nullptr) return std::nullopt;
  std::string bytes(file->bytes);
  if (file == dashboard::find_file("/index.html")) bytes = start_page(std::move(bytes), prefix);
  return http::answer{200,
                      std::string(file->content_type),
                      std::move(bytes),
                      {{"Cache-Control", file->is_lasting ? "public, max-age=31536000, immutable" : "no-cache"},
                       {"Content-Security-Policy", policy},
                       {"Referrer-Policy", "no-referrer"},
                       {"X-Content-Type-Options", "nosniff"}}};
}

}  // namespace hive::gateway
