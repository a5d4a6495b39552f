#include "plan_files/yaml/anchor_escapes.hpp"

#include <charconv>
#include <cstddef>
#include <functional>

#include "base/hex_text.hpp"
#include "plan_files/yaml/tab_repair.hpp"

namespace hive::plan_files {
namespace {

bool is_libyaml_name_byte(unsigned char byte) {
  const bool is_letter = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
  return is_letter || (byte >= '0' && byte <= '9') || byte == '-' || byte == '_';
}

/// These bytes have no meaning in YAML's syntax, so escaping them cannot change the structure. 0xF4 is left out because
/// yaml_events begins its own masks with it.
bool needs_anchor_escape(unsigned char byte) {
  constexpr std::string_view punctuation = "./+=$~^;()";
  return (byte >= 0x80 && byte != 0xF4) || punctuation.find(static_cast<char>(byte)) != std::string_view::npos;
}

}  // namespace

anchor_escapes::anchor_escapes(std::string_view original)
    : marker_("_" + std::to_string(std::hash<std::string_view>{}(original))) {
  text_.reserve(original.size());
  bool is_in_name = false;
  for (const char letter : with_repaired_tabs(original, marker_ + "09")) {
    const auto byte = static_cast<unsigned char>(letter);
    if (is_in_name && needs_anchor_escape(byte)) {
      text_.append(marker_).append(to_hex(byte, 2));
      continue;
    }
    is_in_name = letter == '&' || letter == '*' || (is_in_name && is_libyaml_name_byte(byte));
    text_ += letter;
  }
}

void anchor_escapes::restore(yaml_event_t& event) const {
  if (event.type != YAML_SCALAR_EVENT) return;
  auto& scalar = event.data.scalar;
  std::string_view rest{reinterpret_cast<const char*>(scalar.value), scalar.length};
  std::size_t length = 0;  // The result is never longer, so it is written in place.
  while (!rest.empty()) {
    auto byte = static_cast<yaml_char_t>(rest.front());
    std::size_t taken = 1;
    if (rest.starts_with(marker_) && rest.size() >= marker_.size() + 2) {
      taken = marker_.size() + 2;
      std::from_chars(rest.data() + marker_.size(), rest.data() + taken, byte, 16);
    }
    scalar.value[length++] = byte;
    rest.remove_prefix(taken);
  }
  scalar.length = length;
}

}  // namespace hive::plan_files
