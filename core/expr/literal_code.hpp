#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/expr/shell/shell_script.hpp"
#include "core/expr/text_template.hpp"

// Private to core/expr: the shell code of a plan, in which every value is literal.
namespace hive::expr {

/// The text of an expression: its value, or a sample when a plan is checked. A list may become several words.
using text_source = std::function<result<value>(const expression&)>;

/// Shell code with its values filled in.
struct shell_code {
  std::string text;
  std::vector<shell_value> values;
  std::vector<const expression*> expressions;  // one for each value
};

/// Fills in code that `program` reads. If that is not a shell, it passes the code on to one, as ssh does.
/// invalid_argument if a value cannot be kept literal. Apart from three control characters, that depends only on
/// whether the value is an integer, and on the code around it, which includes the values of raw().
/// `follows_groups`: see fill_literal_script().
result<shell_code> make_literal_code(const text_template& source, const std::string& program, bool is_shell,
                                     const text_source& text_of, budget& cost, bool follows_groups);

/// Whether the text is one expression, apart from white space.
bool is_one_expression(const text_template& source);

/// Refuses a field that is one expression and gives shell code, unless raw() marks it.
result<void> check_whole_code(const text_template& source);

/// Stands for the expression's text when a plan is checked. It is an integer only if every value is.
std::string literal_sample(const expression& embedded, const type_lookup& types);

}  // namespace hive::expr
