#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: what expressions say of an attempt that has ended.
namespace hive::core {

/// [stores] An attempt of the step has completed, its result is stored. True: that was a round of several, and the step
/// goes on, or has ended otherwise. False: it completes.
bool end_round(context& on, task_id id, v1::TaskStatus& status);

/// [stores] The pause between two rounds is over. False: the task is not between two rounds.
bool begin_next_round(context& on, task_id id, v1::TaskStatus& status);

/// Whether another attempt may help, after one that failed and left its result: what the step says of it, else
/// `is_retryable`. An expression without a value says no.
bool may_retry(context& on, task_id id, const v1::TaskStatus& status, bool is_retryable);
/// The same after a run timeout, which leaves no result to ask about: yes, unless the step's expression is false.
bool may_retry_out_of_time(context& on, task_id id, v1::TaskStatus status);

}  // namespace hive::core
