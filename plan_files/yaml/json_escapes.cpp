#include "plan_files/yaml/json_escapes.hpp"

#include <algorithm>
#include <array>
#include <cstdio>

#include "base/text.hpp"
#include "base/text_file.hpp"

namespace hive::plan_files {
namespace {

constexpr std::size_t escape_bytes = 6;

/// The value of the \uXXXX that `text` begins with, or 0.
unsigned escaped_unit(std::string_view text) {
  if (text.size() < escape_bytes || !text.starts_with("\\u")) return 0;
  return parse_number<unsigned>(text.substr(2, escape_bytes - 2), 16).value_or(0);
}

}  // namespace

std::optional<std::string> json_as_yaml(std::string_view text) {
  text = without_byte_order_mark(text);
  const std::size_t first = text.find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos || text[first] != '{') return std::nullopt;
  if (text.find("\\ud") == std::string_view::npos && text.find("\\uD") == std::string_view::npos) return std::nullopt;
  std::string converted;
  converted.reserve(text.size());
  while (!text.empty()) {
    const unsigned high = escaped_unit(text);
    const unsigned low = high >= 0xD800 && high < 0xDC00 ? escaped_unit(text.substr(escape_bytes)) : 0;
    if (low >= 0xDC00 && low < 0xE000) {
      std::array<char, 16> escape{};
      const int size =
          std::snprintf(escape.data(), escape.size(), "\\U%08X", 0x10000 + ((high - 0xD800) << 10U) + (low - 0xDC00));
      converted.append(escape.data(), static_cast<std::size_t>(size));
      text.remove_prefix(2 * escape_bytes);
      continue;
    }
    // An escaped backslash is copied whole, so that a "u" after it is not taken for an escape.
    const std::size_t length = std::min<std::size_t>(text.front() == '\\' ? 2 : 1, text.size());
    converted += text.substr(0, length);
    text.remove_prefix(length);
  }
  return converted;
}

}  // namespace hive::plan_files
