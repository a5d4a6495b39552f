#pragma once

#include <stop_token>
#include <string>

#include "apps/hive-worker/input_state.hpp"
#include "base/result.hpp"

namespace hive::apps {

/// The state of a file, or of all files below a folder. Follows links, and opens no file unless `with_content`.
/// The state of a pipe, a device or a folder of over a million paths is empty.
result<input_state> read_path_state(const std::string& path, bool with_content, const std::stop_token& stop);

}  // namespace hive::apps
