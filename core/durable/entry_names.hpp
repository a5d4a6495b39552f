#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/text.hpp"
#include "core/records/journal_keys.hpp"

namespace hive::core {

/// Reads NAME or NAME#COUNT as a person writes it. The kind is left unspecified, and a missing count is 0.
inline std::optional<v1::JournalKey> parse_counted_name(std::string_view text) {
  const std::string_view name = text.substr(0, text.find('#'));
  if (name.size() > entry_name_bytes_max) return std::nullopt;
  std::uint32_t count = 0;
  if (name.size() != text.size()) {
    count = parse_number<std::uint32_t>(text.substr(name.size() + 1)).value_or(0);
    if (count == 0) return std::nullopt;
  }
  return make_journal_key(v1::JournalKey::KIND_UNSPECIFIED, name, count);
}

}  // namespace hive::core
