#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>

namespace hive {

/// How many slots one round of offers is planned for. The number of tasks that could each start is only an upper bound:
/// a limit may have room for one of them, or most may fit no worker. Planning for all would involve every idle worker
/// in every entry. The window therefore shrinks when a round runs out of tasks, and doubles when it does not.
class offer_window {
 public:
  [[nodiscard]] std::uint64_t slots() const { return slots_; }

  /// `has_run_out`: a planned offer was dropped because no task was left for it.
  void note_round(std::uint64_t leased, bool has_run_out) {
    slots_ = std::clamp(2 * (has_run_out ? leased : slots_), slots_min, slots_max);
  }

 private:
  static constexpr std::uint64_t slots_min = 16;
  static constexpr std::uint64_t slots_max = std::numeric_limits<std::uint32_t>::max();

  std::uint64_t slots_ = slots_max;
};

}  // namespace hive
