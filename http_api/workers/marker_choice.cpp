#include "http_api/workers/marker_choice.hpp"

#include <string>
#include <string_view>

#include "client/markers/marker_values.hpp"

namespace hive::gateway {
namespace {

/// The Python and TypeScript workers up to release 1.1.0 replace markers, and send no header that says so. TypeScript
/// sends no User-Agent either. They are known by the order of the members in their request, which no proxy changes.
bool is_released_package(std::string_view body) {
  std::string members;
  visit_json_parts(body, [&](const std::string& key, std::string_view) { members.append(key).append(" "); });
  const bool is_python = members.starts_with("role capabilities labels slots queues ");
  const bool is_typescript = members.starts_with("name slots task_types queues capabilities ");
  return (is_python || is_typescript) && members.find(" incarnation ") != std::string::npos &&
         members.ends_with(" running ");
}

}  // namespace

result<bool> keeps_markers(const http::request& opening) {
  const std::string_view choice = opening.header(markers_header);
  if (choice.empty()) return is_released_package(opening.body);
  if (choice == "keep" || choice == "resolve") return choice == "keep";
  return error{errc::invalid_argument, "must be keep or resolve", markers_header};
}

}  // namespace hive::gateway
