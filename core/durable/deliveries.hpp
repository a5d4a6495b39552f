#pragma once

#include <optional>

#include "core/journal/journal_rows.hpp"

/// Internal to core: the signals and requests that a function sends to any task (docs/internals/messages.md).
namespace hive::core {

/// Why a record with `deliver` must be refused. Other faults fail its entry instead.
std::optional<error> check_delivery(const context& on, const v1::JournalRecord& record);

/// Sends the message of the command's record, and writes `entry`. `before` is as for write_entry. The caller must store
/// the sender. A send that its receiver cannot take yet stays open as a persistent step.
void perform_delivery(const open_journal& journal, const v1::Command& command, v1::JournalEntry& entry,
                      const v1::JournalEntry* before);

/// [stores] The task of a delayed message is due. It completes, fails, or tries again later.
void deliver_delayed_message(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
