#include "core/expr/language/string_literal.hpp"

#include <cstdint>

#include "base/hex_text.hpp"
#include "base/utf8.hpp"
#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

constexpr std::string_view escape_names = "abfnrtv\\?\"'`";
constexpr std::string_view meanings = "\a\b\f\n\r\t\v\\?\"'`";

/// How many digits follow the letter of an escape for a code point; 0: it is none.
std::size_t digits_after(char name) {
  switch (name) {
    case 'x':
    case 'X':
      return 2;
    case 'u':
      return 4;
    case 'U':
      return 8;
    default:
      return 0;
  }
}

/// The code point that `digits` write; beyond all if they are no digits of that base.
char32_t read_digits(std::string_view digits, int base) {
  std::uint64_t point = 0;
  for (const char letter : digits) {
    const int digit = hex_value(letter);
    if (digit < 0 || digit >= base) return code_point_max + 1;
    point = point * static_cast<std::uint64_t>(base) + static_cast<std::uint64_t>(digit);
  }
  return point > code_point_max ? code_point_max + 1 : static_cast<char32_t>(point);
}

}  // namespace

result<std::string> unescape(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const std::size_t plain = text.find('\\');
    out += text.substr(0, plain);
    if (plain == std::string_view::npos) break;
    text.remove_prefix(plain + 1);  // the lexer has seen that something follows
    const char name = text.front();
    if (const std::size_t index = escape_names.find(name); index != std::string_view::npos) {
      out += meanings[index];
      text.remove_prefix(1);
      continue;
    }
    const bool is_octal = name >= '0' && name <= '3';
    const std::size_t begin = is_octal ? 0 : 1;
    const std::size_t count = is_octal ? 3 : digits_after(name);
    const std::string_view digits = text.substr(begin, count);
    const char32_t point = read_digits(digits, is_octal ? 8 : 16);
    if (count == 0 || digits.size() < count || !is_code_point(point)) {
      std::size_t end = 0;
      next_code_point(text, end);
      const std::string escape{text.substr(0, end)};
      return error{errc::invalid_argument, "bad escape '\\" + escape + "'; use r'...' for a literal backslash", {}};
    }
    append_utf8(out, point);
    text.remove_prefix(begin + count);
  }
  return out;
}

std::string string_literal(std::string_view text) {
  std::string out = "'";
  for (const char letter : text) {
    const auto byte = static_cast<unsigned char>(letter);
    const std::size_t index = meanings.find(letter);
    const bool has_name = index != std::string_view::npos && (byte < 0x20 || letter == '\'' || letter == '\\');
    if (has_name) {
      (out += '\\') += escape_names[index];
    } else if (byte < 0x20) {
      out += "\\x" + to_hex(byte, 2);
    } else {
      out += letter;
    }
  }
  return out += '\'';
}

}  // namespace hive::expr
