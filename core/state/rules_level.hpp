#pragma once

#include <cstdint>

#include "core/tables/features.hpp"

namespace hive::core {

// All members of a cluster apply the same log, so a command must do the same to the tables of each. The rules therefore
// have a level, which is stored in the tables, and a program applies the rules of the stored level. The leader raises
// it in one step (RaiseRules) to the highest level that all members know. Until then, old and new versions work
// together.
//
// The rules know two levels: that of the last release, and the next one. migration/ converts older data. To change what
// a command writes, add a feature and test it with on.has(feature::NAME). See "Changing a rule" in CONTRIBUTING.md.
inline constexpr std::uint32_t rules_level_min = 23;

/// Defined in a file of its own, so that a test can link a program that knows one more.
extern const std::uint32_t rules_level_max;

}  // namespace hive::core
