#pragma once

#include "core/journal/journal_rows.hpp"

/// Internal to core: runs that have asked each other, and can never answer.
namespace hive::core {

/// After a suspension has been stored. Arms the timer ask_check if it has completed a deadlock.
void look_for_deadlock(const open_journal& journal);

/// Timer ask_check: rejects the newest request of this task's deadlock that its receiver has not taken.
void break_deadlock(context& on, task_id id);

}  // namespace hive::core
