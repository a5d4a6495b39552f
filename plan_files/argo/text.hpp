#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace hive::plan_files {

/// A part of a text whose Argo tags have been looked up.
struct argo_piece {
  enum class kind {
    literal,     // as it stands
    expression,  // of a plan, whose value is a text (or null)
    value,       // an expression whose value may be something else: a number, an item
  };
  kind type = kind::literal;
  std::string text;
  /// Of an expression that is one of a few words: the condition under which it is each of them.
  std::vector<std::pair<std::string, std::string>> words = {};
};
using argo_text = std::vector<argo_piece>;

argo_text literal(std::string_view text);
argo_text expression(std::string text);
argo_text value_expression(std::string text);

/// An expression that is the first word whose condition holds, else the last one.
argo_text choice(std::vector<std::pair<std::string, std::string>> words);

/// Appends, and joins literals that stand side by side.
void append(argo_text& to, const argo_text& more);

/// True if no part is known only when the plan runs; `text` is then what stands there.
bool is_constant(const argo_text& from);
std::string constant_of(const argo_text& from);

/// As a plan has it in titles and payloads: "hello ${{ params.name }}".
std::string as_template(const argo_text& from);

/// As one expression whose value is a text: 'hello ' + params.name.
std::string as_expression(const argo_text& from);

/// A text within an expression: 'heads'.
std::string text_literal(std::string_view text);

/// A member of a map within an expression: ".name", or "['other-name']".
std::string member_named(std::string_view name);

/// Conditions combined; "true" and "false" are worked out at once, and an empty one holds always.
std::string both_hold(const std::string& left, const std::string& right);
std::string one_holds(const std::string& left, const std::string& right);
std::string negated(const std::string& condition);

}  // namespace hive::plan_files
