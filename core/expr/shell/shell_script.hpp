#pragma once

#include <span>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/budget.hpp"

namespace hive::expr {

/// A value on its way into a shell script.
struct shell_value {
  std::string source;       // the expression, for messages
  std::string text;         // not empty, and without NUL
  bool has_quote = false;   // the expression calls quote()
  bool is_quote = false;    // the expression is one call of quote()
  bool is_trusted = false;  // all of `text` was written by the plan's author, or is a result of quote()

  // Set by fill_shell_script():
  bool was_escaped = false;  // pasting it unchanged was not safe
  bool is_command = false;   // it is part of a command's name
  std::string evaluator;     // a program that runs it as code, and that hive cannot protect it from; or empty
};

/// Replaces each NUL in `script` with the next of `values`; there must be as many. A value is pasted unchanged if it is
/// harmless where it stands (shell_context.hpp), and is escaped otherwise. A here-document whose values contain its end
/// marker gets another marker. Code for a nested shell (`sh -c "..."`, `sh <<END`) is escaped for both shells.
///
/// In subscripts, after `>&`, in a command inside arithmetic, and where shells read the script in different ways, the
/// result of quote() is accepted if its content cannot become code there. strict_quote_scope refuses it instead.
/// `shell` names the program that runs the script, if that is known.
///
/// invalid_argument: a value has shell syntax where no quoting works, or code that bash would run from quotes.
/// resource_exhausted: `cost` is used up.
result<std::string> fill_shell_script(std::string_view script, std::span<shell_value> values, budget& cost,
                                      std::string_view shell = {});

}  // namespace hive::expr
