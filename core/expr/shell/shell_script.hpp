#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "core/expr/budget.hpp"

namespace hive::expr {

/// A value on its way into a shell script.
struct shell_value {
  std::string source;     // the expression, for messages
  std::string text;       // without NUL
  bool is_quote = false;  // the expression is one call of quote()
  bool is_list = false;   // as a whole unquoted argument, it is `words` instead of `text`
  std::vector<std::string> words;

  // Set by fill_literal_script():
  bool is_command = false;  // it is part of a command's name
  std::string evaluator;    // a program that runs it as code, and that hive cannot protect it from; or empty
};

/// Replaces each NUL in `script` with the next of `values`; there must be as many. Each value is exactly one word, or
/// literal text inside quotes or a here-document. A here-document whose values contain its end marker gets another
/// marker. `shell` names the program that runs the script.
///
/// With `follows_groups`, values are also followed into and out of compound commands, as in `(sh) <<EOF`, and over a
/// line break in a pipeline. That only refuses more, and only rules level 23 goes without it.
///
/// invalid_argument: a value stands where it cannot be kept literal, and is not a plain integer.
/// resource_exhausted: `cost` is used up.
result<std::string> fill_literal_script(std::string_view script, std::span<shell_value> values, budget& cost,
                                        std::string_view shell, bool follows_groups = true);

/// Whether the text is a decimal integer without leading zeros, which a shell would read as octal.
bool is_plain_integer(std::string_view text);

/// The error for the expression `source` in code that `program` hands to a shell.
error not_literal_for(const std::string& program, const std::string& source);

}  // namespace hive::expr
