#include "plan_files/argo/text.hpp"

#include <algorithm>
#include <array>
#include <cctype>

#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {
namespace {

using kind = argo_piece::kind;

/// Words that expressions keep for themselves, or read as a value.
constexpr std::array<std::string_view, 21> reserved{
    "as",      "break",     "const",  "continue", "else", "for",   "function", "if",    "import", "let", "loop",
    "package", "namespace", "return", "var",      "void", "while", "true",     "false", "null",   "in"};

std::string escaped(std::string_view text) {
  std::string made{text};
  for (std::size_t at = made.find("${{"); at != std::string::npos; at = made.find("${{", at + 4)) made.insert(at, "$");
  return made;
}

bool is_identifier(std::string_view name) {
  if (name.empty() || std::isdigit(static_cast<unsigned char>(name.front())) != 0) return false;
  const bool is_word = std::all_of(name.begin(), name.end(),
                                   [](unsigned char letter) { return std::isalnum(letter) != 0 || letter == '_'; });
  return is_word && std::find(reserved.begin(), reserved.end(), name) == reserved.end();
}

/// Whether brackets stand around all of it.
bool is_closed(std::string_view condition) {
  if (!condition.starts_with('(')) return false;
  int depth = 0;
  for (std::size_t i = 0; i < condition.size(); ++i) {
    if (condition[i] == '(') ++depth;
    if (condition[i] == ')' && --depth == 0) return i + 1 == condition.size();
  }
  return false;
}

/// With brackets where an `&&` beside it would take it apart.
std::string as_part(const std::string& condition) {
  const bool is_loose = condition.find("||") != std::string::npos || condition.find(" ? ") != std::string::npos;
  const std::string_view denied = std::string_view{condition}.substr(condition.starts_with('!') ? 1 : 0);
  return is_loose && !is_closed(denied) ? "(" + condition + ")" : condition;
}

}  // namespace

argo_text literal(std::string_view text) {
  if (text.empty()) return {};
  return {{kind::literal, std::string{text}}};
}
argo_text expression(std::string text) { return {{kind::expression, std::move(text)}}; }
argo_text value_expression(std::string text) { return {{kind::value, std::move(text)}}; }

argo_text choice(std::vector<std::pair<std::string, std::string>> words) {
  std::string made = "(";
  for (std::size_t i = 0; i + 1 < words.size(); ++i)
    made += words[i].second + " ? " + text_literal(words[i].first) + " : ";
  made += text_literal(words.back().first) + ")";
  return {{kind::expression, std::move(made), std::move(words)}};
}

void append(argo_text& to, const argo_text& more) {
  for (const argo_piece& piece : more) {
    if (piece.type == kind::literal && !to.empty() && to.back().type == kind::literal) {
      to.back().text += piece.text;
    } else {
      to.push_back(piece);
    }
  }
}

bool is_constant(const argo_text& from) { return from.empty() || (from.size() == 1 && from[0].type == kind::literal); }

std::string constant_of(const argo_text& from) { return from.empty() ? std::string{} : from[0].text; }

std::string as_template(const argo_text& from) {
  std::string made;
  for (const argo_piece& piece : from) {
    if (piece.type == kind::literal) {
      made += escaped(piece.text);
      continue;
    }
    // "$" before "${{" would say that it is no expression.
    if (made.ends_with('$')) made.replace(made.size() - 1, 1, "${{ '$' }}");
    made += "${{ " + piece.text + " }}";
  }
  return made;
}

std::string as_expression(const argo_text& from) {
  if (from.empty()) return "''";
  if (from.size() == 1 && from[0].type == kind::expression) return from[0].text;
  std::string made;
  for (const argo_piece& piece : from) {
    if (!made.empty()) made += " + ";
    made += piece.type == kind::literal ? text_literal(piece.text) : "string(" + piece.text + ")";
  }
  return made;
}

std::string text_literal(std::string_view text) {
  const bool is_simple = std::none_of(text.begin(), text.end(), [](char letter) {
    return letter == '\'' || letter == '\\' || static_cast<unsigned char>(letter) < 0x20;
  });
  return is_simple ? "'" + std::string{text} + "'" : json(text).dump();
}

std::string member_named(std::string_view name) {
  return is_identifier(name) ? "." + std::string{name} : "[" + text_literal(name) + "]";
}

std::string both_hold(const std::string& left, const std::string& right) {
  if (left == "false" || right == "false") return "false";
  if (left.empty() || left == "true") return right;
  if (right.empty() || right == "true") return left;
  return as_part(left) + " && " + as_part(right);
}

std::string one_holds(const std::string& left, const std::string& right) {
  if (left.empty() || right.empty() || left == "true" || right == "true") return "true";
  if (left == "false" || left == right) return right;
  if (right == "false") return left;
  return left + " || " + right;
}

std::string negated(const std::string& condition) {
  if (condition.empty() || condition == "true") return "false";
  if (condition == "false") return "true";
  return is_closed(condition) ? "!" + condition : "!(" + condition + ")";
}

}  // namespace hive::plan_files
