#include "core/expr/notation/json_scanner.hpp"

#include "base/hex_text.hpp"
#include "base/utf8.hpp"
#include "core/expr/notation/characters.hpp"

namespace hive::expr {

char json_scanner::peek() {
  while (offset_ < text_.size()) {
    const char letter = text_[offset_];
    if (letter != ' ' && letter != '\n' && letter != '\r' && letter != '\t') return letter;
    ++offset_;
  }
  return '\0';
}

bool json_scanner::take(char wanted) {
  if (peek() != wanted || offset_ == text_.size()) return false;
  ++offset_;
  return true;
}

error json_scanner::refuse(const std::string& what, std::size_t offset) {
  return {errc::invalid_argument, "invalid JSON at byte " + std::to_string(offset + 1) + ": " + what, {}};
}

result<std::string> json_scanner::string() {
  const std::size_t begin = offset_++;
  std::string out;
  while (offset_ < text_.size()) {
    const std::size_t plain = offset_;
    while (offset_ < text_.size() && text_[offset_] != '"' && text_[offset_] != '\\' &&
           static_cast<unsigned char>(text_[offset_]) >= 0x20) {
      ++offset_;
    }
    out += text_.substr(plain, offset_ - plain);
    if (offset_ == text_.size()) break;
    const char letter = text_[offset_];
    if (letter != '"' && letter != '\\') return refuse("a control character in a string");
    ++offset_;
    if (letter == '"') return out;
    if (const auto escaped = escape(out); !escaped) return escaped.failure();
  }
  return refuse("the string has no closing quote", begin);
}

result<char32_t> json_scanner::escaped_unit() {
  char32_t unit = 0;
  for (int i = 0; i < 4; ++i, ++offset_) {
    const int digit = offset_ < text_.size() ? hex_value(text_[offset_]) : -1;
    if (digit < 0) return refuse("four hexadecimal digits must follow \\u");
    unit = unit * 16 + static_cast<char32_t>(digit);
  }
  return unit;
}

result<void> json_scanner::escape(std::string& out) {
  static constexpr std::string_view names = "\"\\/bfnrt";
  static constexpr std::string_view meanings = "\"\\/\b\f\n\r\t";
  const char name = offset_ < text_.size() ? text_[offset_] : '\0';
  if (const std::size_t index = names.find(name); index != std::string_view::npos) {
    ++offset_;
    out += meanings[index];
    return {};
  }
  if (name != 'u') return refuse("unknown escape sequence");
  ++offset_;
  auto point = escaped_unit();
  if (!point) return point.failure();
  if (*point >= 0xD800 && *point < 0xDC00 && text_.substr(offset_, 2) == "\\u") {
    offset_ += 2;
    const auto low = escaped_unit();
    if (!low) return low.failure();
    if (*low < 0xDC00 || *low > 0xDFFF) return refuse("unpaired UTF-16 surrogate");
    point = 0x10000 + ((*point - 0xD800) << 10U) + (*low - 0xDC00);
  }
  if (!is_code_point(*point)) return refuse("unpaired UTF-16 surrogate");
  append_utf8(out, *point);
  return {};
}

bool json_scanner::digits() {
  const std::size_t begin = offset_;
  while (offset_ < text_.size() && is_digit(text_[offset_])) ++offset_;
  return offset_ > begin;
}

result<std::string_view> json_scanner::number() {
  const auto take_one_of = [&](std::string_view wanted) {
    const bool is_there = offset_ < text_.size() && wanted.find(text_[offset_]) != std::string_view::npos;
    offset_ += is_there ? 1 : 0;
    return is_there;
  };
  const std::size_t begin = offset_;
  take_one_of("-");
  if (!take_one_of("0") && !digits()) return refuse("expected a value", begin);
  if (take_one_of(".") && !digits()) return refuse("expected digits after the decimal point");
  if (take_one_of("eE")) {
    take_one_of("+-");
    if (!digits()) return refuse("expected digits in the exponent");
  }
  return text_.substr(begin, offset_ - begin);
}

result<std::string_view> json_scanner::word() {
  for (const std::string_view known : {"true", "false", "null"}) {
    if (text_.substr(offset_, known.size()) != known) continue;
    offset_ += known.size();
    return known;
  }
  return refuse("expected a value");
}

}  // namespace hive::expr
