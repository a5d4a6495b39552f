#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

namespace hive {

/// Base64 (RFC 4648) in the standard alphabet, with padding.
inline std::string to_base64(std::string_view bytes) {
  constexpr const char* letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string text;
  text.reserve((bytes.size() + 2) / 3 * 4);
  for (std::size_t i = 0; i < bytes.size(); i += 3) {
    const std::size_t count = std::min<std::size_t>(3, bytes.size() - i);
    unsigned group = 0;
    for (std::size_t k = 0; k < 3; ++k)
      group = (group << 8) | (k < count ? static_cast<unsigned char>(bytes[i + k]) : 0U);
    for (std::size_t k = 0; k < 4; ++k) text += k <= count ? letters[(group >> (18 - 6 * k)) & 63] : '=';
  }
  return text;
}

/// The value of a digit in either alphabet of RFC 4648, or -1.
constexpr int base64_value(char letter) {
  if (letter >= 'A' && letter <= 'Z') return letter - 'A';
  if (letter >= 'a' && letter <= 'z') return letter - 'a' + 26;
  if (letter >= '0' && letter <= '9') return letter - '0' + 52;
  if (letter == '+' || letter == '-') return 62;
  return letter == '/' || letter == '_' ? 63 : -1;
}

/// Reads both alphabets, with or without padding. Nothing if the text is not base64.
inline std::optional<std::string> from_base64(std::string_view text) {
  while (text.ends_with('=')) text.remove_suffix(1);
  std::string bytes;
  unsigned group = 0;
  unsigned bits = 0;
  for (const char letter : text) {
    const int digit = base64_value(letter);
    if (digit < 0) return std::nullopt;
    group = (group << 6U) | static_cast<unsigned>(digit);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes += static_cast<char>((group >> bits) & 0xFFU);
  }
  if (bits >= 6) return std::nullopt;
  return bytes;
}

}  // namespace hive
