#pragma once

#include "core/journal/journal_rows.hpp"

/// Internal to core: an idle entity of a draining version is woken once, so that it can restart on another version.
namespace hive::core {

/// Whether the task is a guarded entity that waits for a message, and has not been told that its version is draining.
bool must_hear_of_drain(const open_journal& journal);

/// Timer drain_sweep: wakes such entities among the next blocked tasks, and arms a timer for the rest.
void wake_drained_entities(context& on, task_id from);

}  // namespace hive::core
