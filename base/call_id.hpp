#pragma once

#include <cstddef>

namespace hive {

/// The HTTP header that carries the id of a call, and the field of every error about that id.
inline constexpr const char* call_id_header = "Hive-Call-Id";

/// Bounds of an id in that header. The lower one keeps counters and other likely duplicates out.
inline constexpr std::size_t call_id_bytes_min = 16;
inline constexpr std::size_t call_id_bytes_max = 64;

}  // namespace hive
