#include "core/expr/language/lexer.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <utility>

#include "base/hex_text.hpp"
#include "core/expr/language/string_literal.hpp"
#include "core/expr/notation/characters.hpp"
#include "core/expr/notation/number_text.hpp"

namespace hive::expr {
namespace {

std::size_t count_digits(std::string_view text) {
  return static_cast<std::size_t>(std::find_if_not(text.begin(), text.end(), is_digit) - text.begin());
}

std::size_t count_name(std::string_view text) {
  return static_cast<std::size_t>(std::find_if_not(text.begin(), text.end(), is_name_part) - text.begin());
}

/// Length of a decimal number without its sign; whether it has a fraction or an exponent.
std::pair<std::size_t, bool> measure_number(std::string_view text) {
  const std::size_t whole = count_digits(text);
  std::size_t length = whole;
  if (const std::size_t fraction = text.substr(length, 1) == "." ? count_digits(text.substr(length + 1)) : 0;
      fraction > 0) {
    length += 1 + fraction;
  }
  if (length < text.size() && (text[length] | 0x20) == 'e') {
    const std::size_t sign = text.find_first_of("+-", length + 1) == length + 1 ? 1 : 0;
    const std::size_t exponent = count_digits(text.substr(length + 1 + sign));
    if (exponent > 0) length += 1 + sign + exponent;
  }
  return {length, length > whole};
}

/// `digits` with the sign before them, in base 10 or, behind 0x, 16.
result<value> read_whole(std::string_view digits, bool is_negative) {
  const bool is_hex = digits.size() > 1 && (digits[1] | 0x20) == 'x';
  if (is_hex) digits.remove_prefix(2);
  std::uint64_t number = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), number, is_hex ? 16 : 10);
  constexpr auto most = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
  if (read.ec != std::errc{} || number > most + (is_negative ? 1 : 0)) {
    return error{errc::invalid_argument, "the integer does not fit 64 bits", {}};
  }
  return value{static_cast<std::int64_t>(is_negative ? 0 - number : number)};
}

}  // namespace

void text_place::pass(std::string_view text) {
  for (const char letter : text) {
    if (letter == '\n') {
      ++line;
      column = 1;
    } else if ((static_cast<unsigned char>(letter) & 0xC0U) != 0x80U) {
      ++column;
    }
  }
}

std::string to_text(text_place place) {
  const std::string column = "column " + std::to_string(place.column);
  return place.line == 1 ? column : "line " + std::to_string(place.line) + ", " + column;
}

error refuse_at(text_place place, const std::string& what) {
  return {errc::invalid_argument, to_text(place) + ": " + what, {}};
}

bool is_reserved(std::string_view name) {
  static constexpr std::array<std::string_view, 17> words{
      "as",  "break", "const",   "continue",  "else",   "for", "function", "if",   "import",
      "let", "loop",  "package", "namespace", "return", "var", "void",     "while"};
  return std::find(words.begin(), words.end(), name) != words.end();
}

void lexer::skip_space() {
  while (offset_ < text_.size()) {
    std::size_t length = std::min(rest().find_first_not_of(" \t\r\n\f"), rest().size());
    if (rest().substr(length, 2) == "//") length = std::min(rest().find('\n', length), rest().size());
    if (length == 0) return;
    take(token_kind::end, offset_ + length);
  }
}

token lexer::take(token_kind kind, std::size_t end, value constant) {
  token taken{kind, text_.substr(offset_, end - offset_), place_, offset_, std::move(constant)};
  place_.pass(taken.text);
  offset_ = end;
  return taken;
}

result<token> lexer::next() {
  skip_space();
  if (offset_ == text_.size()) return take(token_kind::end, offset_);
  const char first = text_[offset_];
  if (first == '"' || first == '\'') return string(offset_);
  if (sees_number()) return number(false);
  if (first == '`') return quoted_name();
  return is_name_start(first) ? name() : sign();
}

result<token> lexer::next_after_minus() {
  skip_space();
  return sees_number() ? number(true) : next();
}

bool lexer::sees_number() const {
  const std::string_view text = rest();
  return count_digits(text.substr(text.substr(0, 1) == "." ? 1 : 0)) > 0;
}

result<token> lexer::name() {
  const std::size_t end = offset_ + count_name(rest());
  const std::string_view word = text_.substr(offset_, end - offset_);
  const char quote = end < text_.size() ? text_[end] : ' ';
  if (quote == '"' || quote == '\'') {
    if (word == "r" || word == "R") return string(end);
    return refuse("the only string prefix is r; CEL's bytes are not supported");
  }
  if (word == "in") return take(token_kind::sign, end);
  if (word == "null") return take(token_kind::literal, end);
  if (word == "true" || word == "false") return take(token_kind::literal, end, value{word == "true"});
  return take(token_kind::name, end);
}

result<token> lexer::string(std::size_t quote_offset) {
  const bool is_raw = quote_offset > offset_;
  const char sign = text_[quote_offset];
  const std::string triple(3, sign);
  const bool is_long = text_.substr(quote_offset, 3) == triple;
  const std::string_view quote = is_long ? std::string_view{triple} : text_.substr(quote_offset, 1);
  const std::size_t begin = quote_offset + quote.size();
  for (std::size_t end = begin; end < text_.size(); ++end) {
    if (text_.substr(end, quote.size()) == quote) {
      const std::string_view inside = text_.substr(begin, end - begin);
      auto contents = is_raw ? result<std::string>{std::string{inside}} : unescape(inside);
      if (!contents) return refuse(contents.failure().message);
      return take(token_kind::literal, end + quote.size(), value{std::move(*contents)});
    }
    if (!is_long && (text_[end] == '\n' || text_[end] == '\r')) break;
    if (!is_raw && text_[end] == '\\') ++end;
  }
  return refuse(is_long ? "the string has no closing quotes" : "the string has no closing quote on its line");
}

result<token> lexer::number(bool is_negative) {
  auto [length, is_real] = measure_number(rest());
  const bool is_hex = rest().size() > 2 && rest()[0] == '0' && (rest()[1] | 0x20) == 'x' && hex_value(rest()[2]) >= 0;
  if (is_hex) {
    length = 2;
    while (length < rest().size() && hex_value(rest()[length]) >= 0) ++length;
  }
  const std::string_view digits = rest().substr(0, length);
  if (offset_ + length < text_.size() && is_name_part(text_[offset_ + length])) {
    const bool is_unsigned = (text_[offset_ + length] | 0x20) == 'u';
    return refuse(is_unsigned ? "unsigned integers are not supported" : "a letter cannot directly follow a number");
  }
  if (!is_real || is_hex) {
    auto whole = read_whole(digits, is_negative);
    if (!whole) return refuse(whole.failure().message);
    return take(token_kind::literal, offset_ + length, std::move(*whole));
  }
  const auto real = read_double(digits);
  if (!real) return refuse("the number is beyond the range of a double");
  return take(token_kind::literal, offset_ + length, value{is_negative ? -*real : *real});
}

result<token> lexer::quoted_name() {
  const std::size_t end = text_.find('`', offset_ + 1);
  if (end == std::string_view::npos || end == offset_ + 1)
    return refuse("the name in backticks is empty or has no closing backtick");
  return take(token_kind::quoted_name, end + 1);
}

result<token> lexer::sign() {
  const char first = text_[offset_];
  const char second = offset_ + 1 < text_.size() ? text_[offset_ + 1] : ' ';
  const bool is_comparison = second == '=' && std::string_view{"<>=!"}.find(first) != std::string_view::npos;
  const bool is_pair = is_comparison || (second == first && (first == '&' || first == '|'));
  if (is_pair) return take(token_kind::sign, offset_ + 2);
  if (std::string_view{"()[]{}.,:?+-*/%!<>"}.find(first) != std::string_view::npos) {
    return take(token_kind::sign, offset_ + 1);
  }
  if (first == '=') return refuse("'=' is not an operator; use '==' to compare");
  if (first == '&' || first == '|')
    return refuse("there is no operator '" + std::string(1, first) + "'; did you mean '" + std::string(2, first) +
                  "'?");
  std::size_t end = offset_;
  next_code_point(text_, end);
  return refuse("unexpected character '" + std::string{text_.substr(offset_, end - offset_)} + "'");
}

}  // namespace hive::expr
