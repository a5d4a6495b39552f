#pragma once

#include <string_view>

#include "base/result.hpp"
#include "core/expr/regex/regex_program.hpp"

namespace hive::expr {

/// The code of a regular expression (regex/regex.hpp says which ones there are).
result<regex_program> parse_regex(std::string_view pattern);

}  // namespace hive::expr
