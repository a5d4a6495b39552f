#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/hex_text.hpp"
#include "base/text.hpp"

/// The names in a file store. Nodes and `hivectl restore` both write them.
namespace hive {

/// The object that says which cluster owns the store.
inline constexpr const char* store_mark_name = "hive-mark";

/// What the names of all objects of a piece start with. `hash` has 64 hexadecimal digits.
inline std::string store_object_prefix(const std::string& hash) { return hash.substr(0, 2) + "/" + hash + "-"; }

/// The object of a piece.
inline std::string store_object_name(const std::string& hash, std::uint64_t generation) {
  return store_object_prefix(hash) + to_hex(generation, 16);
}

/// The number after which a cluster with this mark counts its generations. Marks are random, which keeps the objects of
/// two clusters apart if they share a store, as a restored backup does with its original.
inline std::uint64_t first_store_generation(std::string_view mark) {
  return parse_leading_number(mark.substr(0, 15), 16);
}

}  // namespace hive
