#pragma once

#include <cstddef>
#include <string_view>
#include <variant>

#include "base/result.hpp"
#include "core/expr/regex/regex_program.hpp"

namespace hive::expr {

/// What stands behind a backslash at `offset`, which moves behind it: a character, or a class as \d. The error's
/// message is what the expression has: "an unknown escape \y".
result<std::variant<char32_t, point_set>> parse_escape(std::string_view pattern, std::size_t& offset);

/// What stands behind a '[', up to and with its ']'.
result<point_set> parse_class(std::string_view pattern, std::size_t& offset, bool ignores_case);

}  // namespace hive::expr
