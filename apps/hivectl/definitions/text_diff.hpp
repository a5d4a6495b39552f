#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace hive::hivectl {

/// The hunks of a unified diff with three lines of context, one line each; none if the texts have the same lines. If
/// more than 4,000 lines of each text lie between their first and last difference, the diff is correct but not minimal.
std::vector<std::string> unified_diff(std::string_view before, std::string_view after);

}  // namespace hive::hivectl
