#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace hive {

/// The last `digits` hexadecimal digits of a number, in lower case and with zeros in front.
inline std::string to_hex(std::uint64_t value, std::size_t digits) {
  std::string text(digits, '0');
  for (std::size_t at = digits; at > 0; value >>= 4U) text[--at] = "0123456789abcdef"[value & 15U];
  return text;
}

/// Two digits for each byte.
inline std::string to_hex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) text += to_hex(static_cast<unsigned char>(byte), 2);
  return text;
}

/// The value of a hexadecimal digit in either case, or -1.
constexpr int hex_value(char letter) {
  if (letter >= '0' && letter <= '9') return letter - '0';
  if (letter >= 'a' && letter <= 'f') return letter - 'a' + 10;
  return letter >= 'A' && letter <= 'F' ? letter - 'A' + 10 : -1;
}

/// Whether the text has only digits that to_hex() writes.
constexpr bool is_lower_hex(std::string_view text) {
  return text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace hive
