#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace hive::plan_files {

/// JSON escapes a character beyond 16 bits as a surrogate pair, which YAML does not accept. Returns a JSON file with
/// one long escape for each pair, on the same lines. Nothing for any other file.
std::optional<std::string> json_as_yaml(std::string_view text);

}  // namespace hive::plan_files
