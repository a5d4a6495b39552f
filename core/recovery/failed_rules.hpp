#pragma once

#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: what follows when a rule has thrown. See "Failed rules" in docs/internals/architecture.md.
namespace hive::core {

/// Writes all that remains of a command that was undone: sets its timer aside and emits rule.failed. It
/// also arms a timer that ends the affected task. `timer` and `task` come from the leader's verdict, and may be empty.
/// Followers call this without having run the command, so it must not depend on the exception or throw one of its own.
void note_failed_rule(context& on, const v1::Command& command, std::string_view timer, task_id task);

/// Arms the timers that were set aside, because a new rules level may have fixed their rules.
void arm_failed_timers(context& on);

/// Fires a timer of the kind `recovery`.
void on_recovery_timer(context& on, task_id task, std::string_view value);

}  // namespace hive::core
