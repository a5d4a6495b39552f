#pragma once

#include <bit>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>
#include <vector>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// Rows of timer_kind::retention. Tasks with neighboring ids and one due time share a row: its key
/// has the first id of their group, and its value has one bit for each task. A row without a value has one task.
namespace hive::core {

inline constexpr std::uint64_t retention_group_size = 64;
inline constexpr std::int64_t retention_step_ms = 1'000;

/// Due times are rounded up like this, so that one tick purges many tasks.
constexpr std::int64_t grouped_retention_due(std::int64_t due_unix_ms) {
  if (due_unix_ms > std::numeric_limits<std::int64_t>::max() - retention_step_ms) return due_unix_ms;
  return (due_unix_ms + retention_step_ms - 1) / retention_step_ms * retention_step_ms;
}

/// The shared row that has this task, if any does.
inline key retention_group_key(std::int64_t due_unix_ms, std::uint64_t id) {
  return timer_key(due_unix_ms, timer_kind::retention, id - id % retention_group_size);
}

/// The task's bit in that row.
constexpr std::uint64_t retention_bit(std::uint64_t id) { return std::uint64_t{1} << (id % retention_group_size); }

/// Bit n stands for the id in the row's key plus n.
constexpr std::uint64_t retention_bits(std::string_view value) { return value.empty() ? 1 : read_u64(value, 0); }

/// The tasks of a row, ascending.
inline std::vector<std::uint64_t> retained_tasks(std::string_view row, std::string_view value) {
  std::vector<std::uint64_t> ids;
  for (std::uint64_t bits = retention_bits(value); bits != 0; bits &= bits - 1)
    ids.push_back(read_u64(row, 9) + static_cast<std::uint64_t>(std::countr_zero(bits)));
  return ids;
}

/// A row that has a certain task.
struct retention_row {
  key at;
  std::uint64_t other_bits = 0;  // of its other tasks
};

/// The row that has this task at this time, shared or not.
inline std::optional<retention_row> find_retention_row(const table_reader& tables, std::int64_t due_unix_ms,
                                                       std::uint64_t id) {
  for (const key& at : {retention_group_key(due_unix_ms, id), timer_key(due_unix_ms, timer_kind::retention, id)}) {
    const auto value = tables.get(table::timer, at);
    const std::uint64_t bit = std::uint64_t{1} << (id - read_u64(at, 9));
    if (value && (retention_bits(*value) & bit) != 0) return retention_row{at, retention_bits(*value) & ~bit};
  }
  return std::nullopt;
}

}  // namespace hive::core
