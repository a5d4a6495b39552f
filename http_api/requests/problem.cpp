#include "http_api/requests/problem.hpp"

#include <string_view>

#include "base/call_id.hpp"
#include "wire/http/problem.hpp"

namespace hive::gateway {
namespace {

/// A node that does not lead has passed the request on: that nobody took it means that nobody leads now. The spec of
/// a message is the whole body of a request.
error as_shown(const error& failure) {
  constexpr std::string_view whole_body = "spec.";
  if (failure.code == errc::not_leader) return {errc::unavailable, "the cluster has no leader at the moment", {}};
  // The client marks a missing leader with this field, which is not part of any request.
  if (failure.code == errc::unavailable && failure.field == "leader") return {failure.code, failure.message, {}};
  if (!failure.field.starts_with(whole_body)) return failure;
  return {failure.code, failure.message, failure.field.substr(whole_body.size())};
}

}  // namespace

std::string next_step(const error& failure) {
  switch (failure.code) {
    case errc::invalid_argument:
      return "correct the request; /api/v1/openapi.json describes the valid fields";
    case errc::not_found:
      if (failure.field == "session_id") return "open a new session";
      if (failure.field == "name") return "check the name";
      return failure.field.empty() ? "see /api/v1/ for the available routes"
                                   : "check the id or name; finished tasks are purged after their retention period";
    case errc::already_exists:
      if (failure.field == call_id_header) return "do not retry this call; make a new one only to repeat the change";
      if (failure.field == "task_id") return "use the task that has the key, or try again when the key is free";
      return failure.field.ends_with("idempotency_key")
                 ? "use a different idempotency key, or use the existing resource"
                 : "choose a different name, or use the existing resource";
    case errc::failed_precondition:
      return "check the resource's current state before you try again";
    case errc::resource_exhausted:
    case errc::unavailable:
      if (failure.field == "quota") return "remove one that is no longer needed, or raise the maximum";
      return "retry with exponential backoff";
    case errc::deadline_exceeded:
      return "the request may have succeeded; check, or retry with the same idempotency key";
    default:
      return "";
  }
}

std::string problem_text(unsigned status, const error& failure) { return problem_answer(status, failure).body; }

http::answer problem_answer(unsigned status, const error& failure) {
  return http::problem_answer(status, failure, next_step(failure));
}

http::answer stranger_answer(const error& failure) {
  auto answer = problem_answer(401, failure);
  answer.headers.push_back({"WWW-Authenticate", "Bearer"});
  return answer;
}

http::answer problem_answer(const error& failure) {
  const error shown = as_shown(failure);
  return problem_answer(static_cast<unsigned>(http_status(shown.code)), shown);
}

}  // namespace hive::gateway
