#pragma once

#include <cstdlib>

namespace hive::test {

/// Returns `small` in the short run if lengths.cmake lists the running test under sized(), and otherwise `full`.
template <class Size>
Size sized(Size small, Size full) {
  return std::getenv("HIVE_SMALL_SIZES") != nullptr ? small : full;
}

}  // namespace hive::test
