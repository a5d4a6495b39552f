#include "core/expr/regex/regex_classes.hpp"

#include <array>
#include <cstdint>
#include <string>
#include <utility>

#include "base/hex_text.hpp"
#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

using escaped = std::variant<char32_t, point_set>;

struct named_class {
  std::string_view name;
  std::string_view ranges;  // pairs of first and last
};

/// The escapes' names are one letter, those of POSIX stand in [: :].
constexpr std::array<named_class, 17> classes{{
    {"d", "09"},
    {"s", "\t\n\f\r  "},
    {"w", "09AZaz__"},
    {"alnum", "09AZaz"},
    {"alpha", "AZaz"},
    {"ascii", std::string_view{"\0\x7F", 2}},
    {"blank", "\t\t  "},
    {"cntrl", std::string_view{"\0\x1F\x7F\x7F", 4}},
    {"digit", "09"},
    {"graph", "!~"},
    {"lower", "az"},
    {"print", " ~"},
    {"punct", "!/:@[`{~"},
    {"space", "\t\r  "},
    {"upper", "AZ"},
    {"word", "09AZaz__"},
    {"xdigit", "09AFaf"},
}};

error has(const std::string& what) { return {errc::invalid_argument, what, {}}; }

result<point_set> find_class(std::string_view name, bool is_inverted, bool ignores_case) {
  for (const named_class& known : classes) {
    if (known.name != name) continue;
    point_set members;
    for (std::size_t i = 0; i < known.ranges.size(); i += 2) {
      members.add(static_cast<char32_t>(known.ranges[i]), static_cast<char32_t>(known.ranges[i + 1]));
    }
    if (ignores_case) members.add_other_case();
    members.finish();
    if (is_inverted) members.invert();
    return members;
  }
  return has("an unknown class [:" + std::string{name} + ":]");
}

/// Behind \x: two digits, or any number of them in braces.
result<char32_t> hexadecimal(std::string_view pattern, std::size_t& offset) {
  const bool has_braces = pattern.substr(offset, 1) == "{";
  const std::size_t begin = offset += has_braces ? 1 : 0;
  char32_t point = 0;
  while (offset < pattern.size() && hex_value(pattern[offset]) >= 0 && (has_braces || offset < begin + 2)) {
    point = point * 16 + static_cast<char32_t>(hex_value(pattern[offset++]));
    if (point > code_point_max) return has("an escape beyond \\x{10FFFF}");
  }
  const bool is_closed = !has_braces || pattern.substr(offset, 1) == "}";
  const bool is_whole = has_braces ? offset > begin : offset == begin + 2;
  if (!is_closed || !is_whole) return has("a bad escape \\x");
  offset += has_braces ? 1 : 0;
  return point;
}

/// \0, \12, \123. A single digit but 0 would be a backreference, which no matcher has that is linear.
result<char32_t> octal(std::string_view pattern, std::size_t& offset) {
  const std::size_t begin = offset;
  char32_t point = 0;
  while (offset < pattern.size() && offset < begin + 3 && pattern[offset] >= '0' && pattern[offset] <= '7') {
    point = point * 8 + static_cast<char32_t>(pattern[offset++] - '0');
  }
  if (offset == begin + 1 && pattern[begin] != '0') return has("a backreference, which is not supported");
  return point;
}

/// One character of a class, or a class in it.
result<escaped> class_member(std::string_view pattern, std::size_t& offset, bool ignores_case) {
  if (pattern.substr(offset, 2) == "[:") {
    const std::size_t end = pattern.find(":]", offset + 2);
    if (end != std::string_view::npos) {
      std::string_view name = pattern.substr(offset + 2, end - offset - 2);
      const bool is_inverted = name.substr(0, 1) == "^";
      if (is_inverted) name.remove_prefix(1);
      auto members = find_class(name.size() > 1 ? name : "?", is_inverted, ignores_case);
      if (!members) return members.failure();
      offset = end + 2;
      return escaped{std::move(*members)};
    }
  }
  if (pattern[offset] == '\\') return parse_escape(pattern, offset);
  return escaped{next_code_point(pattern, offset)};
}

/// Adds one member, or a range if a '-' follows it.
result<void> add_member(point_set& members, std::string_view pattern, std::size_t& offset, bool ignores_case) {
  auto first = class_member(pattern, offset, ignores_case);
  if (!first) return first.failure();
  if (const auto* whole = std::get_if<point_set>(&*first)) {
    members.add(*whole);
    return {};
  }
  const char32_t from = std::get<char32_t>(*first);
  char32_t to = from;
  const bool is_range = pattern.substr(offset, 1) == "-" && offset + 1 < pattern.size() && pattern[offset + 1] != ']';
  if (is_range) {
    ++offset;
    const auto last = class_member(pattern, offset, ignores_case);
    if (!last) return last.failure();
    const auto* point = std::get_if<char32_t>(&*last);
    if (point == nullptr || *point < from) return has("a bad range in [ ]");
    to = *point;
  }
  point_set range;
  range.add(from, to);
  if (ignores_case) range.add_other_case();
  members.add(range);
  return {};
}

}  // namespace

result<escaped> parse_escape(std::string_view pattern, std::size_t& offset) {
  static constexpr std::string_view names = "afnrtv";
  static constexpr std::string_view meanings = "\a\f\n\r\t\v";
  if (++offset >= pattern.size()) return has("a '\\' at its end");
  const char name = pattern[offset];
  const auto lower = static_cast<char>(name | 0x20);
  if (lower == 'd' || lower == 's' || lower == 'w') {
    ++offset;
    auto members = find_class({&lower, 1}, name != lower, false);
    if (!members) return members.failure();
    return escaped{std::move(*members)};
  }
  std::size_t end = offset;
  next_code_point(pattern, end);
  result<char32_t> point = has("an unknown escape \\" + std::string{pattern.substr(offset, end - offset)});
  if (const std::size_t index = names.find(name); index != std::string_view::npos) {
    ++offset;
    point = static_cast<char32_t>(meanings[index]);
  } else if (name == 'x') {
    point = hexadecimal(pattern, ++offset);
  } else if (name >= '0' && name <= '7') {
    point = octal(pattern, offset);
  } else if (static_cast<unsigned char>(name) < 0x80 && !is_name_part(name)) {
    ++offset;
    point = static_cast<char32_t>(name);
  }
  if (!point) return point.failure();
  return escaped{*point};
}

result<point_set> parse_class(std::string_view pattern, std::size_t& offset, bool ignores_case) {
  const bool is_inverted = pattern.substr(offset, 1) == "^";
  offset += is_inverted ? 1 : 0;
  point_set members;
  // A ']' that comes first is a member.
  for (bool is_first = true; offset < pattern.size() && (is_first || pattern[offset] != ']'); is_first = false) {
    if (const auto added = add_member(members, pattern, offset, ignores_case); !added) return added.failure();
  }
  if (offset == pattern.size()) return has("a '[' without ']'");
  ++offset;
  members.finish();
  if (is_inverted) members.invert();
  return members;
}

}  // namespace hive::expr
