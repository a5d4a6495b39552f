#pragma once

#include <cstddef>

namespace hive::core {

/// A queue's usage_figures name at most so many signatures, in which to search for its longest-waiting task.
inline constexpr std::size_t oldest_signatures_max = 16;

}  // namespace hive::core
