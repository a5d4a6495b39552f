#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

// Small operations on text. None depends on the locale. The rules use them, so their results must not change.
namespace hive {

/// The number that all of `text` is, in the syntax of std::from_chars. Nothing if it is none, or is out of range.
/// `base` may be given for an integer.
template <class Number, class... Base>
std::optional<Number> parse_number(std::string_view text, Base... base) {
  Number number{};
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number, base...);
  return failure == std::errc{} && end == text.data() + text.size() ? std::optional{number} : std::nullopt;
}

/// The number at the start of `text`; 0 if there is none.
inline std::uint64_t parse_leading_number(std::string_view text, int base = 10) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number, base);
  return number;
}

/// These change only ASCII letters.
constexpr char to_lower(char one) { return one >= 'A' && one <= 'Z' ? static_cast<char>(one - 'A' + 'a') : one; }
constexpr char to_upper(char one) { return one >= 'a' && one <= 'z' ? static_cast<char>(one - 'a' + 'A') : one; }
inline std::string to_lower(std::string_view text) {
  std::string lower{text};
  for (char& letter : lower) letter = to_lower(letter);
  return lower;
}
inline std::string to_upper(std::string_view text) {
  std::string upper{text};
  for (char& letter : upper) letter = to_upper(letter);
  return upper;
}

/// The text without any of `blanks` at either end.
constexpr std::string_view trim(std::string_view text, std::string_view blanks = " \t\r\n") {
  text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
  return text.substr(0, text.find_last_not_of(blanks) + 1);
}

/// The parts between the separators, including empty ones. An empty text has one part.
inline std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (std::size_t begin = 0; begin <= text.size(); begin += parts.back().size() + 1)
    parts.push_back(text.substr(begin, text.find(separator, begin) - begin));
  return parts;
}

/// The words between runs of `blanks`. No word is empty.
inline std::vector<std::string_view> split_words(std::string_view text, std::string_view blanks) {
  std::vector<std::string_view> words;
  for (text = trim(text, blanks); !text.empty(); text = trim(text.substr(words.back().size()), blanks))
    words.push_back(text.substr(0, text.find_first_of(blanks)));
  return words;
}

/// `to_text(item)` of each item, with the separator between them.
template <class Items, class ToText = std::identity>
std::string join(const Items& items, std::string_view separator = ", ", ToText to_text = {}) {
  std::string text;
  std::string_view before;
  for (const auto& item : items) text.append(std::exchange(before, separator)).append(to_text(item));
  return text;
}

/// "a, b and 3 more": `to_text(item)` of the first `count_max` items, and the number of the others.
template <class Items, class ToText = std::identity>
std::string join_first(const Items& items, std::size_t count_max, ToText to_text = {}) {
  std::string text;
  std::size_t count = 0;
  for (const auto& item : items) {
    if (count == count_max) return text + " and " + std::to_string(items.size() - count) + " more";
    text.append(count++ == 0 ? "" : ", ").append(to_text(item));
  }
  return text;
}

/// "1 task" or "2 tasks".
inline std::string plural(std::uint64_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

}  // namespace hive
