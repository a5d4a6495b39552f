#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "core/tables/table.hpp"

/// The row of table::meta with the key that signs task tokens. It exists once the first token has been asked for.
namespace hive::core {

inline constexpr std::string_view signing_key_row = "signing_key";
inline constexpr std::size_t signing_key_bytes = 32;

inline std::optional<std::string_view> read_signing_key(const table_reader& tables) {
  return tables.get(table::meta, signing_key_row);
}

}  // namespace hive::core
