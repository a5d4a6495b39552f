#pragma once

#include <cstddef>

namespace hive::core {

/// A page of a list stays well below what one message may carry. A single item may be larger than this.
inline constexpr std::size_t page_bytes_max = std::size_t{512} << 10;

}  // namespace hive::core
