#include "core/expr/shell/shell_context.hpp"

#include <algorithm>

#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

std::string replaced_letters(std::string_view text, char letter, std::string_view by) {
  std::string out;
  for (const char one : text) {
    if (one == letter) {
      out += by;
    } else {
      out += one;
    }
  }
  return out;
}

}  // namespace

bool is_simple_word(std::string_view text) {
  return !text.empty() &&
         std::all_of(text.begin(), text.end(), [](char one) { return is_name_part(one) || is_one_of(one, ".-/"); });
}

std::string as_shell_text(std::string_view value, shell_context context) {
  switch (context) {
    case shell_context::double_quotes:
      return with_backslashes(value, "\\\"`$");
    case shell_context::here_document:
      return with_backslashes(value, "\\`$");
    case shell_context::literal_lines:
      return std::string{value};
    case shell_context::comment:
      return replaced_letters(value, '\n', " ");
    default:
      return '\'' + replaced_letters(value, '\'', R"('\'')") + '\'';
  }
}

std::string with_quoted_apostrophes(std::string_view quoted) {
  constexpr std::string_view escaped = R"('\'')";
  std::string out;
  for (std::size_t at = quoted.find(escaped); at != std::string_view::npos; at = quoted.find(escaped)) {
    out.append(quoted.substr(0, at)).append(R"('"'"')");
    quoted.remove_prefix(at + escaped.size());
  }
  return out.append(quoted);
}

std::string with_backslashes(std::string_view text, std::string_view special) {
  std::string out;
  for (const char letter : text) {
    if (is_one_of(letter, special)) out += '\\';
    out += letter;
  }
  return out;
}

}  // namespace hive::expr
