#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "core/expr/expression.hpp"

// Templates in the payload of a process (docs/reference/command-tasks.md). Unlike other payloads, it can contain shell
// code.
namespace hive::expr {

/// As fill_json_template(), but every value in shell code is literal (literal_code.hpp). A list that is a whole
/// unquoted argument gives one word for each element. `follows_groups`: see fill_literal_script().
result<std::string> fill_process_template(std::string_view payload, scope& from, budget& cost,
                                          bool follows_groups = true);

/// The payload with `change(text)` in place of each text that a program runs as code. Templates are not evaluated.
std::string with_changed_code(std::string_view payload, const std::function<std::string(const std::string&)>& change);

/// A value that can become code, whatever hive does.
struct code_risk {
  std::vector<std::vector<std::string>> references;  // whose text reaches the program
  std::string program;                               // empty: the value chooses the program
};

/// Checks a payload whose templates are valid. invalid_argument if a value in shell code cannot be kept literal.
result<std::vector<code_risk>> check_process_template(std::string_view payload, const type_lookup& types);

}  // namespace hive::expr
