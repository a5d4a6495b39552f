#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.hpp"

// Users' JSON is validated in one pass and then carried as text. It is never converted to a tree, so numbers keep their
// digits, objects keep the order of their keys, and time and memory are linear in the size of the text.
namespace hive {

/// The deepest nesting of lists and objects that is accepted.
inline constexpr std::size_t json_depth_max = 200;

enum class json_token : std::uint8_t {
  begin_object,
  end_object,
  begin_list,
  end_list,
  key,
  string,
  number,
  literal,  // true, false or null
  done,     // the value is complete
  invalid,
};

/// Splits one JSON value (RFC 8259) into tokens and validates it, without allocating. Numbers may have any size.
/// Strings must be Unicode: invalid UTF-8 and unpaired surrogates are refused.
class json_scanner {
 public:
  /// The value begins at `start`, or after white space there. `text` must outlive the scanner.
  explicit json_scanner(std::string_view text, std::size_t start = 0) : text_(text), at_(start) {}

  /// Repeats `done` or `invalid` once it has returned either. Does not look at what follows the value.
  json_token next();
  /// The last token as it was written. Keys and strings include their quotation marks.
  [[nodiscard]] std::string_view token() const { return token_; }
  /// The number of open lists and objects.
  [[nodiscard]] std::size_t depth() const { return depth_; }
  /// After `invalid`: invalid_argument with the cause and its line and column, and no field.
  [[nodiscard]] error failure() const;

 private:
  enum class expect : std::uint8_t { value, first_value, key, first_key, colon, separator };

  json_token read_value();
  json_token read_key();
  json_token read_number();
  json_token read_literal();
  json_token read_string(json_token kind);
  json_token open(bool is_object);
  json_token close();
  bool skip_digits();
  bool skip(char wanted);
  json_token take(json_token kind, std::size_t begin);
  json_token fail(const char* cause);

  std::string_view text_;
  std::size_t at_;
  std::string_view token_;
  expect expected_ = expect::value;
  std::size_t depth_ = 0;
  std::bitset<json_depth_max> is_object_;  // by depth
  const char* cause_ = nullptr;            // of the failure
};

/// The first position from `at` on that is not JSON white space.
std::size_t skip_json_space(std::string_view text, std::size_t at);

/// "line 2, column 7" for a position in `text`. Both count from 1, and columns count bytes.
std::string line_and_column(std::string_view text, std::size_t at);

/// Validates the value that begins at `at`, moves `at` behind it, and returns the value's text without the white space
/// around it. Fails as json_scanner::failure().
result<std::string_view> take_json(std::string_view text, std::size_t& at);

/// Succeeds if all of `text` is one JSON value. The message reads "is not valid JSON: CAUSE at line 1, column 2".
result<void> check_json(std::string_view text);

/// The valid JSON `value` on one line: without white space, and with only the escapes that JSON requires. Numbers, the
/// order of keys and repeated keys are kept. The result is never longer than `value`.
std::string compact_json(std::string_view value);

/// The text that a `key` or `string` token stands for.
std::string json_string_value(std::string_view token);

/// Appends the UTF-8 `text` as a JSON string.
void append_json_string(std::string_view text, std::string& to);

}  // namespace hive
