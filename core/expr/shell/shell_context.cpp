#include "core/expr/shell/shell_context.hpp"

#include <algorithm>

#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

bool has_any(std::string_view text, std::string_view letters) {
  return text.find_first_of(letters) != std::string_view::npos;
}

/// The length of a default or a pattern without quotes, such as `:-$HOME/tmp` or `##*/`, at the start of `text`.
std::size_t simple_modifier_length(std::string_view text) {
  std::size_t end = text.starts_with(':') ? 1 : 0;
  if (end == text.size() || !is_one_of(text[end], end == 0 ? "-+#%" : "-+")) return 0;
  while (end < text.size() && (is_name_part(text[end]) || is_one_of(text[end], " #%*+,-./:=?@~") ||
                               (text[end] == '$' && end + 1 < text.size() && is_name_start(text[end + 1]))))
    ++end;
  return end;
}

/// The length of the harmless expansion, or lone `$`, at the start of `text`; 0 if it could be anything else.
std::size_t harmless_dollar_length(std::string_view text, char next, bool is_quoted) {
  const char second = text.size() > 1 ? text[1] : next;
  if (second == shell_hole || is_one_of(second, "([\\") || (!is_quoted && is_one_of(second, "'\""))) return 0;
  if (second != '{') return 1;
  std::size_t end = 2;
  while (end < text.size() && is_name_part(text[end])) ++end;
  if (end == 2) return 0;
  end += simple_modifier_length(text.substr(end));
  return end < text.size() && text[end] == '}' ? end + 1 : 0;
}

/// The length of the character, escape or expansion at the start of `text`; 0 if it is not harmless.
std::size_t harmless_length(std::string_view text, char next, bool is_quoted) {
  if (text.front() == '`') return 0;
  if (text.front() == '\\') return text.size() > 1 ? 2 : 0;
  return text.front() == '$' ? harmless_dollar_length(text, next, is_quoted) : 1;
}

/// Where only expansions are special, and the characters `closing`.
bool is_harmless_text(std::string_view value, std::string_view closing, char next) {
  while (!value.empty()) {
    const std::size_t length = harmless_length(value, next, true);
    if (length == 0 || is_one_of(value.front(), closing)) return false;
    value.remove_prefix(length);
  }
  return true;
}

/// Unquoted. The value may have balanced quotes of its own.
bool is_harmless_words(std::string_view value, bool is_at_start, std::string_view forbidden, char next) {
  char quote = 0;
  while (!value.empty()) {
    const char letter = value.front();
    const std::size_t length = quote == '\'' ? 1 : harmless_length(value, next, quote != 0);
    if (length == 0) return false;
    if (quote != 0) {
      if (letter == quote) quote = 0;
    } else if (letter == '\'' || letter == '"') {
      quote = letter;
    } else if (is_one_of(letter, ";&|<>()\n") || is_one_of(letter, forbidden) || (letter == '#' && is_at_start)) {
      return false;
    }
    if (!value.starts_with("\\\n")) is_at_start = quote == 0 && is_one_of(letter, " \t");
    value.remove_prefix(length);
  }
  return quote == 0;
}

bool is_harmless_arithmetic(std::string_view value) {
  std::size_t depth = 0;
  for (const char letter : value) {
    if (!is_name_part(letter) && !is_one_of(letter, " \t\n+-*/%.<>=!&|^~?:,()")) return false;
    if (letter == '(') ++depth;
    if (letter == ')' && depth-- == 0) return false;
  }
  return depth == 0;
}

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

bool is_harmless(std::string_view value, shell_context context, char next) {
  // Line ends just before the script's own line end start nothing.
  const std::string_view line = next == '\n' ? value.substr(0, value.find_last_not_of('\n') + 1) : value;
  switch (context) {
    case shell_context::word_start:
    case shell_context::word:
      return is_harmless_words(line, context == shell_context::word_start, "", next);
    case shell_context::single_word:
      return !value.starts_with('#') && !has_any(value, "\n") && is_harmless_words(value, false, " \t", next);
    case shell_context::single_quotes:
      return !has_any(value, "'");
    case shell_context::dollar_quotes:
      return !has_any(value, "'\\");
    case shell_context::double_quotes:
    case shell_context::inner_quotes:
      return is_harmless_text(value, "\"", next);
    case shell_context::braces:
      return is_harmless_words(value, false, "{}", next);
    case shell_context::quoted_braces:
      return !has_any(value, "\\") && is_harmless_text(value, "\"'{}<>", next);
    case shell_context::here_document:
      return is_harmless_text(value, "", next);
    case shell_context::literal_lines:
      return true;
    case shell_context::comment:
      return !has_any(line, "\n");
    case shell_context::arithmetic:
      return is_harmless_arithmetic(value);
    case shell_context::restricted:
      break;
  }
  return !has_any(value, "\\'\"`$;&|<>(){}[]#\n");
}

std::string as_shell_text(std::string_view value, shell_context context) {
  switch (context) {
    case shell_context::single_quotes:
      return replaced_letters(value, '\'', R"('\'')");
    case shell_context::dollar_quotes:  // dash has no such quotes, and would end them at \'
      return replaced_letters(with_backslashes(value, "\\"), '\'', "\\047");
    case shell_context::double_quotes:
      return with_backslashes(value, "\\\"`$");
    case shell_context::quoted_braces:
      return '"' + as_shell_text(value, shell_context::inner_quotes) + '"';
    case shell_context::inner_quotes:  // bash's brace expansion takes these for the end of the outer quotes
      return replaced_letters(as_shell_text(value, shell_context::double_quotes), '{', R"("{")");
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
