// The Python and TypeScript workers up to release 1.1.0 replace markers, and send no header that says so. They are
// known by their request instead. The patterns are narrow, because a worker that matched by chance would get no values.
#include "http_api/workers/marker_choice.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "client/markers/marker_values.hpp"

namespace hive::gateway {
namespace {

constexpr std::string_view released_python_agent = "hive-orchestration (Python)";

/// The members that a released worker sends or leaves out, depending on its options.
constexpr std::array<std::string_view, 5> optional_members{"labels", "resources", "grace_ms", "lifetime_ms",
                                                           "type_modules"};

/// The other members of each released worker's request, in their order. TypeScript sends no User-Agent, and a proxy may
/// replace Python's.
constexpr std::array<std::string_view, 3> released_requests{
    "role capabilities slots queues name task_types incarnation running ",                 // Python 1.0.0
    "role capabilities slots queues supports_files name task_types incarnation running ",  // Python 1.1.0
    "name slots task_types queues capabilities supports_files incarnation running ",       // TypeScript 1.1.0
};

bool is_released_package(const http::request& opening) {
  if (opening.header("User-Agent") == released_python_agent) return true;
  std::string members;
  visit_json_parts(opening.body, [&](const std::string& key, std::string_view) {
    if (std::ranges::count(optional_members, key) == 0) members.append(key).append(" ");
  });
  return std::ranges::count(released_requests, members) != 0;
}

}  // namespace

result<marker_choice> marker_choice_of(const http::request& opening) {
  const std::string_view choice = opening.header(markers_header);
  if (choice.empty()) return is_released_package(opening) ? marker_choice::released_package : marker_choice::node;
  if (choice == "keep") return marker_choice::worker;
  if (choice == "resolve") return marker_choice::node;
  return error{errc::invalid_argument, "must be keep or resolve", markers_header};
}

}  // namespace hive::gateway
