#include "wire/http/problem.hpp"

#include <nlohmann/json.hpp>

namespace hive::http {
namespace {

const char* title_of(unsigned status) {
  switch (status) {
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 412:
      return "Precondition Failed";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 416:
      return "Range Not Satisfiable";
    case 429:
      return "Too Many Requests";
    case 431:
      return "Request Header Fields Too Large";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    default:
      return "Internal Server Error";
  }
}

}  // namespace

answer problem_answer(unsigned status, const error& failure, const std::string& next) {
  nlohmann::ordered_json body{{"type", "about:blank"},
                              {"title", title_of(status)},
                              {"status", status},
                              {"code", to_string(failure.code)},
                              {"detail", failure.message}};
  if (!failure.field.empty()) body["field"] = failure.field;
  if (!next.empty()) body["next"] = next;
  answer made{
      status, "application/problem+json", body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace), {}};
  if (status == 429 || status == 503) made.headers.push_back({"Retry-After", "1"});
  return made;
}

}  // namespace hive::http
