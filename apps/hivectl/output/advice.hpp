#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "hive/v1/status.pb.h"

/// Advice is a remark about a command that may well be correct. Unlike a warning of a wrong result, it must not disturb
/// a script that parses both streams, or that takes any output for trouble. Only main's thread may use these functions.
namespace hive::hivectl {

/// Prints `prefix` and `text` on stderr if that is a terminal. After collect_advice(), keeps `text` instead.
void advise(std::string_view prefix, const std::string& text);
/// The same for a remark about a plan, which is printed without a terminal too.
void advise_of_plan(std::string_view prefix, const std::string& text);

/// Prints each of `warnings` on stderr, but passes those that are also in `advice` to advise_of_plan().
void print_warnings(const std::vector<std::string>& warnings, const std::vector<std::string>& advice);

/// Keeps all further advice for the command's JSON or YAML.
void collect_advice();
/// Returns the advice that was kept, and forgets it.
std::vector<std::string> take_advice();

/// The code of the response's warning with this index. It is empty if the node has given none.
template <class Response>
v1::WarningCode warning_code_of(const Response& response, int index) {
  return index < response.warning_codes_size() ? response.warning_codes(index) : v1::WarningCode{};
}

}  // namespace hive::hivectl
