#pragma once

#include <string>

#include "base/file_tree.hpp"
#include "base/random.hpp"

namespace hive {

/// A random mark for a file store, in 64 hexadecimal digits. A leader or `hivectl restore` draws it, never a rule.
inline std::string new_store_mark() {
  return sha256_hex(std::to_string(system_random()) + "," + std::to_string(system_random()));
}

}  // namespace hive
