// Plans' limits and weighted queues at rules levels 5 and 19. What they write must not change.
#include <algorithm>
#include <utility>

#include "core/admission/plan_units.hpp"
#include "core/admission/share_clock.hpp"

namespace hive::core {

void leave_out_held(const context& on, const limit_uses& held, limit_uses& asked) {
  if (on.has_level_20()) return;
  const auto is_held = [&](const v1::LimitUse& use) {
    return std::any_of(held.begin(), held.end(),
                       [&](const v1::LimitUse& one) { return one.name() == use.name() && one.key() == use.key(); });
  };
  asked.erase(std::remove_if(asked.begin(), asked.end(), is_held), asked.end());
}

bool note_start_at_level_19(limited_key& queue, std::uint64_t turn, share_clock& clock) {
  const std::uint64_t start = std::max(clock.use, turn);
  queue.use += start - turn;
  return std::exchange(clock.use, start) != start;
}

}  // namespace hive::core
