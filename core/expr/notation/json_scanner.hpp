#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace hive::expr {

/// Reads the words of a JSON text one after the other. Ours, so that all nodes of a cluster refuse the same documents,
/// whichever library each was built with. The text must outlive it. Errors are invalid_argument with the byte, from 1.
///
/// It accepts the same syntax as base/json_scanner.hpp, but cannot be replaced by it. That one refuses the
/// `~"SPELLING"` that follows a number in stored values.
class json_scanner {
 public:
  /// The text must be UTF-8 (base/utf8.hpp).
  explicit json_scanner(std::string_view text) : text_(text) {}

  /// The next byte that is no space, which stays; '\0' at the end, and where a NUL stands.
  char peek();

  /// Whether nothing but spaces is left.
  bool is_at_end() { return peek() == '\0' && offset_ == text_.size(); }

  /// Takes `wanted` if it comes next.
  bool take(char wanted);

  /// A string's contents. Must begin at a quote.
  result<std::string> string();

  /// A number, as it is written.
  result<std::string_view> number();

  /// true, false or null.
  result<std::string_view> word();

  /// Of the next byte.
  [[nodiscard]] std::size_t offset() const { return offset_; }

  [[nodiscard]] error refuse(const std::string& what) const { return refuse(what, offset_); }
  [[nodiscard]] static error refuse(const std::string& what, std::size_t offset);

 private:
  result<char32_t> escaped_unit();
  result<void> escape(std::string& out);
  bool digits();

  std::string_view text_;
  std::size_t offset_ = 0;
};

}  // namespace hive::expr
