#pragma once

#include "core/admission/worker_search.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: chooses the next task within a queue that has fairness keys.
///
/// Each worker signature knows its first turn (fair_lines.hpp). A queue with few of them compares them all. A queue
/// with many, such as one with many task types, keeps their first turns in a turn_index. Both ways give the same task.
namespace hive::core {

/// The signature whose first task has the next turn in the queue of `listed`, among those that the worker fits.
/// `listed` must be one of them, with a task that may start.
signature_table::entry& first_by_fairness(machine_state& state, const worker_search& search,
                                          const signature_table::entry& listed);

}  // namespace hive::core
