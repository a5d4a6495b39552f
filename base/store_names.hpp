#pragma once

#include <cstdint>
#include <string>

#include "base/hex_text.hpp"

/// The names in a file store. Nodes and `hivectl restore` both write them.
namespace hive {

/// The object that says which cluster owns the store.
inline constexpr const char* store_mark_name = "hive-mark";

/// The object of a piece. `hash` has 64 hexadecimal digits.
inline std::string store_object_name(const std::string& hash, std::uint64_t generation) {
  return hash.substr(0, 2) + "/" + hash + "-" + to_hex(generation, 16);
}

}  // namespace hive
