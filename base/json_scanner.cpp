#include "base/json_scanner.hpp"

#include <algorithm>
#include <charconv>
#include <optional>

#include "base/hex_text.hpp"
#include "base/utf8.hpp"

namespace hive {
namespace {

// The letters that may follow a backslash, except `u`, and the characters that they stand for.
constexpr std::string_view escape_letters = "\"\\bfnrt/";
constexpr std::string_view escaped_characters = "\"\\\b\f\n\r\t/";

constexpr std::size_t code_unit_bytes = 6;  // a backslash, `u` and four digits

/// The UTF-16 code unit of the escape at `at`.
std::optional<char32_t> read_code_unit(std::string_view text, std::size_t at) {
  if (text.size() - at < code_unit_bytes || text[at] != '\\' || text[at + 1] != 'u') return std::nullopt;
  const char* const end = text.data() + at + code_unit_bytes;
  std::uint32_t unit = 0;
  if (std::from_chars(text.data() + at + 2, end, unit, 16).ptr != end) return std::nullopt;
  return static_cast<char32_t>(unit);
}

/// The character of the escape, or surrogate pair of escapes, at `at`. Moves `at` behind it if it is valid.
std::optional<char32_t> read_escape(std::string_view text, std::size_t& at) {
  if (at + 1 == text.size()) return std::nullopt;
  if (const auto index = escape_letters.find(text[at + 1]); index != std::string_view::npos) {
    at += 2;
    return static_cast<char32_t>(escaped_characters[index]);
  }
  const auto high = read_code_unit(text, at);
  if (!high) return std::nullopt;
  if (*high < 0xD800 || *high > 0xDFFF) {
    at += code_unit_bytes;
    return high;
  }
  const auto low = read_code_unit(text, at + code_unit_bytes);
  if (*high > 0xDBFF || !low || *low < 0xDC00 || *low > 0xDFFF) return std::nullopt;
  at += 2 * code_unit_bytes;
  return static_cast<char32_t>(0x10000U + ((*high - 0xD800U) << 10U) + (*low - 0xDC00U));
}

bool needs_escape(char32_t code) { return code < 0x20 || code == '"' || code == '\\'; }

/// As a character of a JSON string.
void append_escaped(std::string& to, char32_t code) {
  if (!needs_escape(code)) return append_utf8(to, code);
  to += '\\';
  if (const auto index = escaped_characters.find(static_cast<char>(code)); index != std::string_view::npos) {
    to += escape_letters[index];
    return;
  }
  to += "u" + to_hex(code, 4);
}

/// Appends part of a valid string token, with each escape replaced by what `append` writes for its character.
void rewrite_escapes(std::string_view text, void (*append)(std::string&, char32_t), std::string& to) {
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t escape = std::min(text.find('\\', at), text.size());
    to += text.substr(at, escape - at);
    at = escape;
    if (at == text.size()) return;
    const auto code = read_escape(text, at);
    if (!code) return;
    append(to, *code);
  }
}

error invalid_json(const char* cause, std::string_view text, std::size_t at) {
  return {errc::invalid_argument, std::string("is not valid JSON: ") + cause + " at " + line_and_column(text, at), {}};
}

}  // namespace

json_token json_scanner::next() {
  if (cause_ != nullptr) return json_token::invalid;
  if (expected_ == expect::separator && depth_ == 0) return json_token::done;
  at_ = skip_json_space(text_, at_);
  const bool is_in_object = depth_ > 0 && is_object_[depth_ - 1];
  const bool may_close =
      expected_ == expect::first_key || expected_ == expect::first_value || expected_ == expect::separator;
  if (may_close && skip(is_in_object ? '}' : ']')) return close();
  if (expected_ == expect::separator) {
    if (!skip(',')) return fail(is_in_object ? "expected ',' or '}'" : "expected ',' or ']'");
    expected_ = is_in_object ? expect::key : expect::value;
  } else if (expected_ == expect::colon && !skip(':')) {
    return fail("expected ':'");
  }
  at_ = skip_json_space(text_, at_);
  return expected_ == expect::key || expected_ == expect::first_key ? read_key() : read_value();
}

json_token json_scanner::read_key() {
  if (!skip('"')) return fail("expected a key in double quotes");
  expected_ = expect::colon;
  return read_string(json_token::key);
}

json_token json_scanner::read_value() {
  expected_ = expect::separator;
  if (at_ == text_.size()) return fail("expected a value");
  const char first = text_[at_];
  if (first == '{' || first == '[') return open(first == '{');
  if (first == '-' || (first >= '0' && first <= '9')) return read_number();
  return skip('"') ? read_string(json_token::string) : read_literal();
}

json_token json_scanner::open(bool is_object) {
  static_assert(json_depth_max == 200, "the message names the limit");
  if (depth_ == json_depth_max) return fail("nested deeper than 200 levels");
  is_object_[depth_++] = is_object;
  expected_ = is_object ? expect::first_key : expect::first_value;
  const std::size_t begin = at_++;
  return take(is_object ? json_token::begin_object : json_token::begin_list, begin);
}

json_token json_scanner::close() {
  expected_ = expect::separator;
  --depth_;
  return take(is_object_[depth_] ? json_token::end_object : json_token::end_list, at_ - 1);
}

json_token json_scanner::read_number() {
  const std::size_t begin = at_;
  skip('-');
  bool is_valid = skip('0') || skip_digits();
  if (is_valid && skip('.')) is_valid = skip_digits();
  if (is_valid && (skip('e') || skip('E'))) {
    if (!skip('+')) skip('-');
    is_valid = skip_digits();
  }
  return is_valid ? take(json_token::number, begin) : fail("expected a digit");
}

json_token json_scanner::read_literal() {
  for (const std::string_view word : {"true", "false", "null"}) {
    if (!text_.substr(at_).starts_with(word)) continue;
    at_ += word.size();
    return take(json_token::literal, at_ - word.size());
  }
  return fail("expected a value");
}

json_token json_scanner::read_string(json_token kind) {
  const std::size_t begin = at_ - 1;
  bool is_ascii = true;
  while (at_ < text_.size()) {
    const auto byte = static_cast<unsigned char>(text_[at_]);
    if (byte < 0x20) return fail("a control character must be escaped");
    if (byte == '\\') {
      if (!read_escape(text_, at_)) return fail("invalid escape or unpaired surrogate");
      continue;
    }
    ++at_;
    if (byte >= 0x80) is_ascii = false;
    if (byte != '"') continue;
    if (is_ascii || is_utf8(text_.substr(begin, at_ - begin))) return take(kind, begin);
    at_ = begin;
    return fail("invalid UTF-8 in the string");
  }
  at_ = begin;
  return fail("unterminated string");
}

bool json_scanner::skip_digits() {
  const std::size_t begin = at_;
  while (at_ < text_.size() && text_[at_] >= '0' && text_[at_] <= '9') ++at_;
  return at_ > begin;
}

bool json_scanner::skip(char wanted) {
  if (at_ == text_.size() || text_[at_] != wanted) return false;
  ++at_;
  return true;
}

json_token json_scanner::take(json_token kind, std::size_t begin) {
  token_ = text_.substr(begin, at_ - begin);
  return kind;
}

json_token json_scanner::fail(const char* cause) {
  cause_ = cause;
  return json_token::invalid;
}

error json_scanner::failure() const { return invalid_json(cause_, text_, at_); }

std::size_t skip_json_space(std::string_view text, std::size_t at) {
  while (at < text.size() && (text[at] == ' ' || text[at] == '\n' || text[at] == '\r' || text[at] == '\t')) ++at;
  return at;
}

std::string line_and_column(std::string_view text, std::size_t at) {
  const std::string_view before = text.substr(0, at);
  const std::size_t line_end = before.rfind('\n');
  const std::size_t line_begin = line_end == std::string_view::npos ? 0 : line_end + 1;
  return "line " + std::to_string(std::count(before.begin(), before.end(), '\n') + 1) + ", column " +
         std::to_string(before.size() - line_begin + 1);
}

result<std::string_view> take_json(std::string_view text, std::size_t& at) {
  const std::size_t begin = skip_json_space(text, at);
  json_scanner scanner(text, begin);
  for (auto token = scanner.next(); token != json_token::done; token = scanner.next()) {
    if (token == json_token::invalid) return scanner.failure();
  }
  at = static_cast<std::size_t>(scanner.token().data() - text.data()) + scanner.token().size();
  return text.substr(begin, at - begin);
}

result<void> check_json(std::string_view text) {
  std::size_t at = 0;
  if (const auto value = take_json(text, at); !value) return value.failure();
  at = skip_json_space(text, at);
  if (at != text.size()) return invalid_json("unexpected text after the value", text, at);
  return {};
}

std::string compact_json(std::string_view value) {
  std::string compact;
  compact.reserve(value.size());
  json_scanner scanner(value);
  bool needs_comma = false;
  for (auto token = scanner.next(); token != json_token::done && token != json_token::invalid; token = scanner.next()) {
    if (needs_comma && token != json_token::end_object && token != json_token::end_list) compact += ',';
    if (token == json_token::key || token == json_token::string) {
      rewrite_escapes(scanner.token(), append_escaped, compact);
    } else {
      compact += scanner.token();
    }
    if (token == json_token::key) compact += ':';
    needs_comma = token != json_token::key && token != json_token::begin_object && token != json_token::begin_list;
  }
  return compact;
}

std::string json_string_value(std::string_view token) {
  std::string value;
  value.reserve(token.size());
  rewrite_escapes(token.substr(1, token.size() - 2), append_utf8, value);
  return value;
}

void append_json_string(std::string_view text, std::string& to) {
  to += '"';
  std::size_t begin = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto byte = static_cast<unsigned char>(text[at]);
    if (!needs_escape(byte)) continue;
    to += text.substr(begin, at - begin);
    append_escaped(to, byte);
    begin = at + 1;
  }
  to += text.substr(begin);
  to += '"';
}

}  // namespace hive
