#pragma once

#include <string>
#include <string_view>

namespace hive::core::views {

/// Where an exception was raised: the calls in a Python traceback or a JavaScript stack trace. Empty for any other
/// text.
///
/// An old bug should keep its origin across deployments, so folders and line numbers are left out. Python's source
/// lines tell two places in one function apart. JavaScript has none, so its innermost call keeps its line number.
/// Bulk changes select by error group, so a change to the result needs a new rules level.
std::string error_origin(std::string_view traceback);

}  // namespace hive::core::views
