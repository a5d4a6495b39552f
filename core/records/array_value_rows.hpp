#pragma once

#include <cstdint>

/// In table::array_value, these indices follow those of the items' values, and precede views::shared_spec_index.
namespace hive::core {

/// Plus the index of the row's first item: a v1::ItemNames.
inline constexpr std::uint32_t item_names_index = 0x8000'0000;
/// From here on, while the array gathers its outputs: a v1::TreePart, which holds a tree that it has stored.
inline constexpr std::uint32_t gathered_parts_index = 0xC000'0000;

}  // namespace hive::core
