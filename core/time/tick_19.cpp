// Ticks at rules levels 5 and 19, where only the work of expressions is bounded. What they write must not change.
#include "core/time/timer_rules.hpp"

namespace hive::core {

std::size_t fire_at_level_19(context& on, const std::vector<due_timer>& due) {
  constexpr std::uint64_t work_max = 1'000'000;
  for (const due_timer& timer : due) on.tables.erase(table::timer, timer.row);
  std::size_t fired = 0;
  for (; fired < due.size() && on.work_done < work_max; ++fired) {
    on.state.timer_at_work = due[fired].row;
    fire_timer(on, due[fired]);
  }
  for (std::size_t i = fired; i < due.size(); ++i) on.tables.put(table::timer, due[i].row, due[i].value);
  return fired;
}

}  // namespace hive::core
