#include "base/glob_pattern.hpp"

#include <cstddef>
#include <utility>

#include "base/text.hpp"

namespace hive {
namespace {

bool is_glob_wildcard(char letter) { return letter == '*' || letter == '?' || letter == '['; }

std::string_view take_glob_bytes(std::string_view& text, std::size_t bytes) {
  return std::exchange(text, text.substr(bytes)).substr(0, bytes);
}

/// Removes the first UTF-8 character. These compare like their code points.
std::string_view take_glob_character(std::string_view& text) {
  constexpr unsigned kind_mask = 0xC0;
  constexpr unsigned continuation = 0x80;
  std::size_t bytes = 1;
  while (bytes < text.size() && (static_cast<unsigned char>(text[bytes]) & kind_mask) == continuation) ++bytes;
  return take_glob_bytes(text, bytes);
}

/// Removes the first character, or a whole set in brackets. The first member of a set can be ']'.
std::string_view take_glob_token(std::string_view& part) {
  const std::size_t end = part.front() == '[' ? part.find(']', part.starts_with("[!") ? 3 : 2) : std::string_view::npos;
  return end == std::string_view::npos ? take_glob_character(part) : take_glob_bytes(part, end + 1);
}

bool matches_glob_token(std::string_view token, std::string_view character) {
  if (token.size() == 1 || token.front() != '[') return token == "?" || token == character;
  const bool is_negated = token[1] == '!';
  token.remove_prefix(is_negated ? 2 : 1);
  token.remove_suffix(1);
  while (!token.empty()) {
    const std::string_view first = take_glob_character(token);
    const bool is_range = token.size() > 1 && token.front() == '-';
    if (is_range) token.remove_prefix(1);
    const std::string_view last = is_range ? take_glob_character(token) : first;
    if (first <= character && character <= last) return !is_negated;
  }
  return is_negated;
}

}  // namespace

std::string glob_fault(std::string_view pattern) {
  for (std::string_view part : split(pattern, '/')) {
    while (!part.empty()) {
      const std::string_view token = take_glob_token(part);
      if (token == "[") return "has a '[' without a ']'; write [[] for the character itself";
      if (token.starts_with("[^")) return "has '[^'; write [!...] to exclude characters";
      if (token.find("[:", 1) != std::string_view::npos) return "has a named class; write a range such as [0-9]";
    }
  }
  return {};
}

std::string escape_glob(std::string_view text) {
  std::string pattern;
  for (const char letter : text)
    pattern += is_glob_wildcard(letter) ? std::string{'[', letter, ']'} : std::string{letter};
  return pattern;
}

std::optional<std::string> literal_of_glob(std::string_view part) {
  std::string name;
  while (!part.empty()) {
    const std::string_view token = take_glob_token(part);
    const bool is_escape = token == "[*]" || token == "[?]" || token == "[[]";
    if (!is_escape && is_glob_wildcard(token.front())) return std::nullopt;
    name += is_escape ? token.substr(1, 1) : token;
  }
  return name;
}

bool matches_glob(std::string_view part, std::string_view name) {
  if (name.starts_with('.') && !part.starts_with('.')) return false;
  // After a mismatch, only the last star needs to take one more character.
  bool has_star = false;
  std::string_view part_after_star;
  std::string_view name_after_star;
  while (!name.empty()) {
    if (part.starts_with('*')) {
      part.remove_prefix(1);
      has_star = true;
      part_after_star = part;
      name_after_star = name;
    } else if (part.empty() || !matches_glob_token(take_glob_token(part), take_glob_character(name))) {
      if (!has_star) return false;
      take_glob_character(name_after_star);
      part = part_after_star;
      name = name_after_star;
    }
  }
  return part.find_first_not_of('*') == std::string_view::npos;
}

}  // namespace hive
