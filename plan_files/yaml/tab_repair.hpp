#pragma once

#include <string>
#include <string_view>

namespace hive::plan_files {

/// Rewrites the tabs that YAML allows but libyaml refuses. A tab on an empty line or before a comment is dropped,
/// unless it is part of a block scalar. A tab that begins the text of a `|` block is replaced with `escaped_tab`.
std::string with_repaired_tabs(std::string_view yaml, std::string_view escaped_tab);

}  // namespace hive::plan_files
