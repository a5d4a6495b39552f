#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/journal/journal_rows.hpp"
#include "core/records/sender_key_rows.hpp"

/// Internal to core: signals for rules that send them, or that wait for them without a worker.
namespace hive::core {

/// Whether the task is an entity that is suspended until a signal arrives.
bool is_entity_awaiting_signals(const open_journal& journal);

/// invalid_argument unless a signal can have this name and value.
std::optional<error> check_signal_content(const context& on, const std::string& name, const std::string& value);
/// unavailable while a rerun or retry is still preparing the task's journal.
std::optional<error> check_journal_is_settled(const v1::TaskStatus& status);
/// Why a task with this status cannot take the signal.
std::optional<error> check_signal_receiver(const v1::TaskStatus& status, const std::string& name,
                                           const std::string& value);
/// [stores] Delivers a signal that has passed these checks, and returns its entry. `is_initial`: it has created the
/// task.
v1::JournalEntry send_signal(const open_journal& receiver, const v1::SignalTaskRequest& request, std::string_view by,
                             bool is_initial = false);

/// Does not store. Makes the function skip a signal that it has not taken, and answers its sender.
void reject_untaken(const open_journal& journal, const v1::JournalKey& name, sender_state outcome,
                    std::string_view why);

/// The oldest signal of this name that has not been taken, which now is. Loads and stores the holder's status.
std::optional<v1::JournalEntry> take_signal(context& on, task_id holder, std::string_view name);

}  // namespace hive::core
