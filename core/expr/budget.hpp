#pragma once

#include <cstdint>

#include "base/result.hpp"

namespace hive::expr {

/// What an evaluation may still do. Several expressions may share one: all those of a step do. Not for several threads
/// at once.
///
/// Work is counted the same on every machine: 1 for each operation and each element visited, 1 for each 64 bytes read,
/// parsed, compared, searched or produced, and 1 for each 16 steps of a regular expression's matcher.
struct budget {
  static constexpr std::uint64_t default_work = 100'000;
  static constexpr std::uint64_t live_bytes_max = 4U << 20U;
  static constexpr std::uint64_t result_bytes_max = 1U << 20U;
  /// After widen().
  static constexpr std::uint64_t wide_work = 5'000'000;
  static constexpr std::uint64_t wide_bytes_factor = 16;

  std::uint64_t work_left = default_work;
  std::uint64_t work_done = 0;
  /// Of the values that the evaluation under way holds, as value::bytes() counts them.
  std::uint64_t live_bytes = 0;
  /// Multiplies live_bytes_max and result_bytes_max.
  std::uint64_t bytes_factor = 1;

  /// Makes room for lists of thousands of records. Further calls change nothing.
  void widen() {
    if (bytes_factor == wide_bytes_factor) return;
    bytes_factor = wide_bytes_factor;
    if (work_left < wide_work) work_left += wide_work - default_work;
  }

  /// False if less than `units` is left; then nothing is left.
  [[nodiscard]] bool spend(std::uint64_t units) {
    const bool is_enough = units <= work_left;
    const std::uint64_t spent = is_enough ? units : work_left;
    work_left -= spent;
    work_done += spent;
    return is_enough;
  }

  /// For `bytes` that are read, parsed, compared, searched or produced.
  [[nodiscard]] bool spend_bytes(std::uint64_t bytes) { return spend(bytes / 64); }

  /// Before a value of `bytes` is made: whether there is room for it besides those that live.
  [[nodiscard]] bool has_room(std::uint64_t bytes) const {
    const std::uint64_t room = live_bytes_max * bytes_factor;
    return bytes <= room && live_bytes <= room - bytes;
  }
};

/// resource_exhausted, with the bound named.
error out_of_work(const budget& cost);
error out_of_room(const budget& cost = {});
error result_too_large(const budget& cost = {});

}  // namespace hive::expr
