#include "http_api/task_token_routes.hpp"

#include <algorithm>

#include "http_api/authenticator.hpp"
#include "http_api/requests/problem.hpp"
#include "http_api/requests/query.hpp"
#include "wire/gate/access/task_token.hpp"

namespace hive::gateway {

std::optional<std::string> find_task_token(const http::request& request) {
  // A query that cannot be parsed is refused on every route of the API.
  if (const auto query = parse_query(request.query)) {
    const auto is_token = [](const auto& field) { return field.first == task_token_parameter; };
    const auto found = std::find_if(query->begin(), query->end(), is_token);
    if (found != query->end()) return found->second;
  }
  const auto bearer = bearer_token(request);
  return bearer && gate::is_task_token(*bearer) ? std::optional(*bearer) : std::nullopt;
}

std::optional<task_id> find_followed_task(const http::request& request) {
  constexpr std::string_view tasks = "/api/v1/tasks/";
  const std::string_view method =
      is_preflight(request) ? request.header("Access-Control-Request-Method") : std::string_view{request.method};
  if ((method != "GET" && method != "HEAD") || !request.path.starts_with(tasks)) return std::nullopt;
  const std::string_view rest = std::string_view{request.path}.substr(tasks.size());
  const std::size_t id_end = std::min(rest.find('/'), rest.size());
  const std::string_view part = rest.substr(id_end);
  const auto id = parse_task_id(rest.substr(0, id_end));
  return id && (part.empty() || part == "/published" || part == "/stream") ? std::optional(*id) : std::nullopt;
}

http::answer misused_task_token(const std::string& token) {
  if (!gate::is_task_token(token))
    return stranger_answer({errc::permission_denied,
                            "must be a task token; send any other token as Authorization: Bearer TOKEN",
                            task_token_parameter});
  return problem_answer(
      {errc::permission_denied, "a task token can only read the status, published state and stream of its task", {}});
}

bool is_preflight(const http::request& request) {
  return request.method == "OPTIONS" && !request.header("Access-Control-Request-Method").empty();
}

http::answer preflight_answer() {
  return {204,
          {},
          {},
          {{"Access-Control-Allow-Methods", "GET, HEAD"},
           {"Access-Control-Allow-Headers", "Authorization, Cache-Control, If-None-Match, Last-Event-ID"},
           {"Access-Control-Max-Age", "600"}}};
}

std::vector<http::header> task_token_headers(std::string_view allowed_origin) {
  std::vector<http::header> headers{{"Cache-Control", "no-store"}, {"Vary", "Origin"}};
  if (allowed_origin.empty()) return headers;
  headers.push_back({"Access-Control-Allow-Origin", std::string{allowed_origin}});
  headers.push_back({"Access-Control-Expose-Headers", "ETag, Retry-After"});
  return headers;
}

}  // namespace hive::gateway
