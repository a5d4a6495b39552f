#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: what the run timeout and the total timeout do to a task.
namespace hive::core {

/// [stores] Ends a task whose time is over, or asks whatever runs it to stop. `is_revoked`: the worker has to be told.
void end_overdue(context& on, task_id id, v1::TaskStatus& status, const stored_text& text, bool is_revoked);

/// [stores] The total timeout is over: failed; the plan of a parent is canceled. `is_revoked`: the worker has to be
/// told.
void end_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked);
/// [stores] The attempt has run too long.
void fail_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked);

/// [stores] Fails a timed-out attempt. `is_grace_over`: the worker has not confirmed, and may still run it.
void end_timed_out(context& on, task_id id, v1::TaskStatus& status, bool is_grace_over);

}  // namespace hive::core
