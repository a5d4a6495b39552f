#include "base/utf8.hpp"

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace hive {
namespace {

/// How a character with this first byte goes on.
struct shape {
  std::size_t bytes = 0;  // 0: no character begins so
  std::uint8_t second_min = 0x80;
  std::uint8_t second_max = 0xBF;
};

/// Table 3-7 of the Unicode standard.
shape shape_of(std::uint8_t first) {
  if (first < 0x80) return {1};
  if (first >= 0xC2 && first <= 0xDF) return {2};
  if (first == 0xE0) return {3, 0xA0, 0xBF};
  if (first == 0xED) return {3, 0x80, 0x9F};  // beyond are the surrogates
  if (first >= 0xE1 && first <= 0xEF) return {3};
  if (first == 0xF0) return {4, 0x90, 0xBF};
  if (first == 0xF4) return {4, 0x80, 0x8F};
  if (first >= 0xF1 && first <= 0xF3) return {4};
  return {};
}

/// Bytes of the character that the text begins with; 0: it begins with none.
std::size_t character_bytes(std::string_view text) {
  const shape wanted = shape_of(static_cast<std::uint8_t>(text.front()));
  if (wanted.bytes == 0 || wanted.bytes > text.size()) return 0;
  for (std::size_t i = 1; i < wanted.bytes; ++i) {
    const auto byte = static_cast<std::uint8_t>(text[i]);
    const bool is_second = i == 1;
    if (byte < (is_second ? wanted.second_min : 0x80) || byte > (is_second ? wanted.second_max : 0xBF)) return 0;
  }
  return wanted.bytes;
}

}  // namespace

bool is_utf8(std::string_view text) {
  // Most text is ASCII, and the paths of one folder can have megabytes of it.
  constexpr std::uint64_t high_bits = 0x8080808080808080U;
  for (std::uint64_t word = 0; text.size() >= sizeof word; text.remove_prefix(sizeof word)) {
    std::memcpy(&word, text.data(), sizeof word);
    if ((word & high_bits) != 0) break;
  }
  while (!text.empty()) {
    const std::size_t bytes = static_cast<std::uint8_t>(text.front()) < 0x80 ? 1 : character_bytes(text);
    if (bytes == 0) return false;
    text.remove_prefix(bytes);
  }
  return true;
}

void append_utf8(std::string& text, char32_t point) {
  const unsigned following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  const unsigned lead = following == 0 ? 0 : 0xFF80U >> following;
  text += static_cast<char>(lead | (point >> (6 * following)));
  for (unsigned i = following; i > 0; --i) text += static_cast<char>(0x80U | ((point >> (6 * (i - 1))) & 0x3FU));
}

std::string_view cut_utf8(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  // Bytes 10xxxxxx go on with a character: step back to its first byte.
  while (bytes_max > 0 && (static_cast<std::uint8_t>(text[bytes_max]) & 0xC0U) == 0x80U) --bytes_max;
  return text.substr(0, bytes_max);
}

std::string as_utf8(std::string text) {
  if (is_utf8(text)) return text;
  std::string shown;
  std::string_view rest = text;
  while (!rest.empty()) {
    const std::size_t bytes = character_bytes(rest);
    if (bytes == 0) {
      shown += "\xEF\xBF\xBD";
    } else {
      shown += rest.substr(0, bytes);
    }
    rest.remove_prefix(bytes == 0 ? 1 : bytes);
  }
  return shown;
}

int find_argument_not_utf8(int count, const char* const* arguments) {
  for (int i = 1; i < count; ++i) {
    if (!is_utf8(arguments[i])) return i;
  }
  return 0;
}

}  // namespace hive
