#pragma once

#include <cstddef>
#include <string_view>

namespace hive::expr {

constexpr bool is_digit(char letter) { return letter >= '0' && letter <= '9'; }
constexpr bool is_name_start(char letter) {
  return (letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z') || letter == '_';
}
constexpr bool is_one_of(char letter, std::string_view letters) {
  return letters.find(letter) != std::string_view::npos;
}
constexpr bool is_name_part(char letter) { return is_name_start(letter) || is_digit(letter); }

constexpr char32_t code_point_max = 0x10FFFF;

constexpr bool is_code_point(char32_t point) { return point <= code_point_max && (point < 0xD800 || point > 0xDFFF); }

/// The code point that begins at `offset`, which moves behind it. The text must be UTF-8.
char32_t next_code_point(std::string_view text, std::size_t& offset);

/// How many code points a text in UTF-8 has.
std::size_t count_code_points(std::string_view text);

}  // namespace hive::expr
