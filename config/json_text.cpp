#include "config/json_text.hpp"

#include <algorithm>
#include <array>
#include <cstddef>

#include "base/hex_text.hpp"
#include "base/utf8.hpp"

namespace hive::config {

namespace {

std::string escaped_control(unsigned char byte) {
  if (byte == '\n') return "\\n";
  if (byte == '\t') return "\\t";
  if (byte == '\r') return "\\r";
  return "\\u" + to_hex(byte, 4);
}

bool is_control(unsigned char byte) { return byte < 0x20 || byte == 0x7F; }

bool is_key_letter(char letter) {
  return (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9') || letter == '_';
}

/// Without the colon that leads to a reason ("peer=1.2.3.4:5: refused"); that of an address ("::") stays.
std::string_view without_colon(std::string_view value) {
  return value.ends_with(':') && !value.ends_with("::") ? value.substr(0, value.size() - 1) : value;
}

constexpr std::size_t lifted_fields_max = 32;

}  // namespace

std::string json_quoted(std::string_view text) {
  std::string quoted = "\"";
  for (const char letter : as_utf8(std::string{text})) {
    if (letter == '"' || letter == '\\') quoted += '\\';
    quoted += letter;
  }
  return escape_control_characters(quoted) + '"';
}

std::string escape_control_characters(std::string_view text) {
  std::string escaped;
  escaped.reserve(text.size());
  for (const char letter : text) {
    const auto byte = static_cast<unsigned char>(letter);
    if (is_control(byte)) {
      escaped += escaped_control(byte);
    } else {
      escaped += letter;
    }
  }
  return escaped;
}

std::vector<std::pair<std::string, std::string>> lifted_fields(std::string_view message) {
  // Fields of every line. A message holds texts of users, too: the first of a name is the program's own.
  constexpr std::array<std::string_view, 4> taken{"time", "level", "component", "message"};
  constexpr std::string_view value_ends = " \t\r\n,;)]}\"";
  constexpr std::string_view before_key = " \t([{,;";
  std::vector<std::pair<std::string, std::string>> fields;
  for (auto equals = message.find('='); equals != std::string_view::npos && fields.size() < lifted_fields_max;
       equals = message.find('=', equals + 1)) {
    std::size_t begin = equals;
    while (begin > 0 && is_key_letter(message[begin - 1])) --begin;
    const std::string_view key = message.substr(begin, equals - begin);
    const bool is_word = begin == 0 || before_key.find(message[begin - 1]) != std::string_view::npos;
    if (key.empty() || !is_word || std::find(taken.begin(), taken.end(), key) != taken.end()) continue;
    std::size_t from = equals + 1;
    const bool is_quoted = from < message.size() && message[from] == '"';
    if (is_quoted) ++from;
    const std::size_t end =
        std::min(is_quoted ? message.find('"', from) : message.find_first_of(value_ends, from), message.size());
    const std::string_view found = message.substr(from, end - from);
    const std::string_view value = is_quoted ? found : without_colon(found);
    const bool is_known =
        std::any_of(fields.begin(), fields.end(), [&](const auto& field) { return field.first == key; });
    if (!is_known && !value.empty()) fields.emplace_back(key, value);
    equals = end - 1;
  }
  return fields;
}

}  // namespace hive::config
