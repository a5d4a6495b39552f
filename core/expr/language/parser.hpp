#pragma once

#include <cstddef>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/language/syntax.hpp"

namespace hive::expr {

/// All of `source`. invalid_argument, with the place.
result<syntax_tree> parse_expression(std::string_view source);

struct embedded_expression {
  syntax_tree tree;
  std::size_t bytes = 0;  // with the }} behind it
};

/// An expression at the beginning of `text`, whose place is `begin`, up to }}.
result<embedded_expression> parse_embedded_expression(std::string_view text, text_place begin);

}  // namespace hive::expr
