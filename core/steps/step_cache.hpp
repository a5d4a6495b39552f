#pragma once

#include "core/state/machine_state.hpp"

namespace hive::core {

enum class cache_answer : std::uint8_t {
  miss,   // the step has to run
  hit,    // the step has its result, and the caller completes it
  waits,  // the step is blocked behind another with its key, and is stored
};

/// Looks up a step or an item that is about to become ready.
cache_answer consult_cache(context& on, task_id id, v1::TaskStatus& status, const v1::PlanSpec& plan,
                           const v1::PlanStep& step);
/// The same for an item, which it completes after a hit. True: the item has to run. No plan may be held.
bool consult_cache_for_item(context& on, task_id id, v1::TaskStatus& status, const v1::PlanStep& step);

/// [stores] Blocks a step or an item until wake_cache_waiters() looks it up again. `runner` does its work.
void wait_for_twin(context& on, task_id id, v1::TaskStatus& status, std::uint64_t runner);

}  // namespace hive::core
