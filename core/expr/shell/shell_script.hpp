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
  std::string source;       // the expression, for messages
  std::string text;         // without NUL; empty only for fill_literal_script()
  bool has_quote = false;   // the expression calls quote()
  bool is_quote = false;    // the expression is one call of quote()
  bool is_trusted = false;  // all of `text` was written by the plan's author, or is a result of quote()

  // Set by fill_shell_script():
  bool was_escaped = false;  // pasting it unchanged was not safe
  bool is_command = false;   // it is part of a command's name
  bool may_expand = false;   // the shell would expand a `$NAME` in it
  std::string evaluator;     // a program that runs it as code, and that hive cannot protect it from; or empty

  // For fill_literal_script():
  bool is_list = false;  // as a whole unquoted argument, it is `words` instead of `text`
  std::vector<std::string> words;
};

/// Replaces each NUL in `script` with the next of `values`; there must be as many. A value is pasted unchanged if it is
/// harmless where it stands (shell_context.hpp), and is escaped otherwise. A here-document whose values contain its end
/// marker gets another marker. Code for a nested shell (`sh -c "..."`, `sh <<END`) is escaped for both shells.
///
/// In subscripts, after `>&`, in a command inside arithmetic, and where shells read the script in different ways, the
/// result of quote() is accepted if its content cannot become code there.
/// `shell` names the program that runs the script, if that is known.
///
/// invalid_argument: a value has shell syntax where no quoting works, or code that bash would run from quotes.
/// resource_exhausted: `cost` is used up.
result<std::string> fill_shell_script(std::string_view script, std::span<shell_value> values, budget& cost,
                                      std::string_view shell = {});

/// The same for a strict plan: each value is exactly one word, or literal text inside quotes or a here-document.
/// invalid_argument if a value stands where that cannot be guaranteed, unless it is a plain integer.
result<std::string> fill_literal_script(std::string_view script, std::span<shell_value> values, budget& cost,
                                        std::string_view shell);

/// Whether the text is a decimal integer without leading zeros, which a shell would read as octal.
bool is_plain_integer(std::string_view text);

/// The error for the expression `source` in code that `program` hands to a shell.
error not_literal_for(const std::string& program, const std::string& source);

}  // namespace hive::expr
