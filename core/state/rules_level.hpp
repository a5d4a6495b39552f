#pragma once

#include <cstdint>

#include "core/tables/features.hpp"

namespace hive::core {

// All members of a cluster apply the same log, so a command must do the same to the tables of each. The rules therefore
// have a level, which is stored in the tables, and a program applies the rules of the stored level. The leader raises
// it in one step (RaiseRules) to the highest level that all members know. Until then, old and new versions work
// together.
//
//   5  plain tasks and plans; the level of new and converted data until it is raised
//  19  step rules, arrays, limits, queues, schedules, bulk changes, webhooks and the digest
//  20  text that hive words is marked (v1::Wording) and left out of the digest, revisions and error groups
//  21  release 1.2.0: see core/tables/features.hpp
//  22  release 1.3.0: see core/tables/features.hpp
//  23  release 1.4.0: see core/tables/features.hpp
//
// Every released level is kept, because a member that was killed has its last writes only as commands in its log. Files
// named *_19.cpp have code that only levels 5 and 19 use. No release stored a level from 6 to 18: such data is refused.
//
// There is one level per release. To change what a command writes, add a feature with the level of the next release,
// and test it with on.has(feature::NAME). See "Changing a rule" in CONTRIBUTING.md.
inline constexpr std::uint32_t rules_level_min = 5;
inline constexpr std::uint32_t level_19 = 19;
inline constexpr std::uint32_t level_20 = 20;
inline constexpr std::uint32_t level_21 = 21;
inline constexpr std::uint32_t level_22 = 22;
inline constexpr std::uint32_t level_23 = 23;

/// The highest level up to `level` that a release has used.
constexpr std::uint32_t usable_level(std::uint32_t level) { return level < level_19 ? rules_level_min : level; }

/// Defined in a file of its own, so that a test can link a program that knows one more.
extern const std::uint32_t rules_level_max;

}  // namespace hive::core
