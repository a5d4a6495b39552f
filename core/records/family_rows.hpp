#pragma once

#include <cstdint>
#include <optional>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/array.pb.h"
#include "hive/v1/family.pb.h"
#include "hive/v1/task.pb.h"

/// Reading families. A family is an outermost task, array or plan with all sub-plans and durable calls below it.
///
/// Its pending work is what could go on at once: queued tasks, arrays with items to start, and steps whose sub-plan has
/// yet to be created. It is counted by tier, and work creates new work only at higher tiers than its own.
namespace hive::core {

/// With so much pending work at higher tiers, a tier is throttled. Part of the rules. Defined in a file of its own, so
/// that a test can link a smaller bound.
extern const std::uint64_t family_pending_max;

/// The tier of an array that has yet to turn its items into tasks.
constexpr std::uint32_t array_tier(std::uint32_t depth) { return 2 * depth; }
/// The tier of a task, a step or an item, and of an array from which workers take items directly.
constexpr std::uint32_t task_tier(std::uint32_t depth) { return 2 * depth + 1; }
inline std::uint32_t tier_of(const v1::Array& array) {
  return array.are_items_queued() ? array_tier(array.family().depth()) : task_tier(array.family().depth());
}

/// A task's parent, or else the task of its plan or of its array. 0 if it has none of these.
std::uint64_t task_above(const table_reader& tables, const v1::TaskStatus& status);

/// The root and the depth of any task. An outermost task, and its steps and items, have depth 0. Follows the task's
/// ancestors if it has no TaskStatus.family, as far as they still exist.
v1::FamilyPlace find_family_place(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status);

/// nullopt if the family has neither pending nor throttled work.
std::optional<v1::FamilyLoad> read_family_load(const table_reader& tables, std::uint64_t root);
/// The pending work at this tier and all higher ones.
std::uint64_t pending_from(const v1::FamilyLoad& load, std::uint32_t tier);
inline bool is_throttled(const v1::FamilyLoad& load, std::uint32_t tier) {
  return pending_from(load, tier + 1) >= family_pending_max;
}

/// Throttled work waits in lines. The high bits of a line's number are its tier, and the low bits tell the lines of a
/// tier apart.
inline constexpr std::uint32_t line_bits = 20;
constexpr std::uint32_t tier_of_line(std::uint32_t line) { return line >> line_bits; }

/// The prefix of rows in table::family_throttled. It is followed by the time at which the task began to wait, and the
/// task. A row may outlive its reason, so whoever reads one compares it with the task's status.
inline key throttled_prefix(std::uint64_t root, std::uint32_t line) { return key{}.u64(root).u32(line); }
inline std::uint32_t line_of_throttled(std::string_view row) { return read_u32(row, 8); }
inline std::uint32_t tier_of_throttled(std::string_view row) { return tier_of_line(line_of_throttled(row)); }
inline std::int64_t since_of_throttled(std::string_view row) { return static_cast<std::int64_t>(read_u64(row, 12)); }
inline std::uint64_t task_of_throttled(std::string_view row) { return read_u64(row, 20); }

}  // namespace hive::core
