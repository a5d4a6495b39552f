#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"

namespace hive::expr {

/// What stands between the quotes of a string, with its escapes replaced. The error's message is what is wrong.
result<std::string> unescape(std::string_view text);

/// The text as a string of the language, in single quotes.
std::string string_literal(std::string_view text);

}  // namespace hive::expr
