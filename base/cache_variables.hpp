#pragma once

#include <array>
#include <string_view>

/// The variables that count for a cache key only if the step's payload names them, or `cache.vary` lists them.
namespace hive::cache_variable {

inline constexpr std::string_view item = "HIVE_ITEM";  // its position prefix; the rest of the item always counts
inline constexpr std::string_view item_index = "HIVE_ITEM_INDEX";
inline constexpr std::string_view item_count = "HIVE_ITEM_COUNT";
inline constexpr std::string_view step = "HIVE_STEP";
inline constexpr std::string_view schedule = "HIVE_SCHEDULE";
inline constexpr std::string_view fire_time = "HIVE_FIRE_TIME";

inline constexpr std::array all{item, item_index, item_count, step, schedule, fire_time};

// A cached command gets these only if its payload names one of them.
inline constexpr std::string_view inputs_dir = "HIVE_INPUTS_DIR";
inline constexpr std::string_view inputs_index = "HIVE_INPUTS_INDEX";

}  // namespace hive::cache_variable
