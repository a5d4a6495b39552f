#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/hex_text.hpp"

namespace hive {

/// Replaces each %XX with its byte. Nothing if two hexadecimal digits do not follow a percent sign. libcurl's decoder
/// would let that pass.
inline std::optional<std::string> percent_decoded(std::string_view text) {
  std::string decoded;
  for (std::size_t at = text.find('%'); at != std::string_view::npos; at = text.find('%')) {
    if (text.size() < at + 3 || hex_value(text[at + 1]) < 0 || hex_value(text[at + 2]) < 0) return std::nullopt;
    decoded.append(text.substr(0, at)) += static_cast<char>((hex_value(text[at + 1]) * 16) + hex_value(text[at + 2]));
    text.remove_prefix(at + 3);
  }
  decoded += text;
  return decoded;
}

}  // namespace hive
