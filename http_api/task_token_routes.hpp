#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "wire/http/exchange.hpp"

/// Where task tokens are accepted: a task's status, published state and stream. These are the only routes that pages of
/// other origins can use.
namespace hive::gateway {

/// What the request offers as a task token: the query's parameter, whatever it holds, or else a task token in the
/// Authorization header. Such a request has no other rights, whoever has sent it.
std::optional<std::string> find_task_token(const http::request& request);

/// The task in the path, if that is one of these routes.
std::optional<task_id> find_followed_task(const http::request& request);

/// The response to a request whose task token cannot be right for it, or is no task token at all.
http::answer misused_task_token(const std::string& token);

/// Whether a browser asks if a page of another origin may send a request.
bool is_preflight(const http::request& request);
http::answer preflight_answer();

/// For every response of these routes. `allowed_origin` may read it; empty: no other origin may.
std::vector<http::header> task_token_headers(std::string_view allowed_origin);

}  // namespace hive::gateway
