#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.hpp"

// Text files as editors and Windows tools save them.
namespace hive {

/// Removes a UTF-8 byte order mark from the start.
constexpr std::string_view without_byte_order_mark(std::string_view text) {
  constexpr std::string_view mark = "\xEF\xBB\xBF";
  return text.substr(text.starts_with(mark) ? mark.size() : 0);
}

/// The text without its byte order mark, converted to UTF-8 if the mark is that of UTF-16. Other bytes are unchanged
/// and unchecked. invalid_argument for damaged UTF-16, UTF-16 without a mark, and UTF-32; the message follows a file's
/// name.
result<std::string> decode_text_file(std::string bytes);

/// A hint to append to a syntax error in this line, if the text seems to be pasted from a web page or a chat: "; line 3
/// has a no-break space: ...". Empty if neither the line nor the one before it shows such a sign.
std::string describe_pasted_text(std::string_view text, std::size_t line);

/// The number of the line that contains `offset`, from 1. Lines end with LF, CRLF or CR.
std::size_t line_number_at(std::string_view text, std::size_t offset);

}  // namespace hive
