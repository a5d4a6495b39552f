#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/journal/journal_rows.hpp"

/// Internal to core/durable: a worker's `record` and `suspended` reports.
namespace hive::core {

/// invalid_argument for a key that no entry can have. `path` ends with a dot.
std::optional<error> check_journal_key(const v1::JournalKey& entry, const std::string& path);

/// Why the record cannot be added to the journal of a task with this status.
std::optional<error> check_record(const context& on, task_id id, const v1::TaskStatus& status,
                                  const v1::JournalRecord& record);
/// Whether the task's cancel reaches this record's entry. It does not reach those that undo the function's work:
/// shielded ones and, unless the function is structured, those that it asked for after it had met the cancel.
bool meets_cancel(const v1::TaskStatus& status, const v1::JournalRecord& record, bool is_shielded);
/// Applies the checked record of a command, and fills in the answer. Does not store.
void add_record(const open_journal& journal, const v1::Command& command, v1::JournalAnswer& answer);

/// Empty unless this is the first try of a step that asks for more attempts than the limit allows.
std::string warn_of_attempts(const context& on, const v1::JournalRecord& record);

/// Why the task cannot be suspended like this.
std::optional<error> check_suspension(const context& on, task_id id, const v1::TaskStatus& status,
                                      const v1::JournalSuspension& suspension);
/// Marks the awaited entries that are not ready, and returns how many of them the task needs. The rest of a long list
/// is left to later ticks, and counts as one until then.
std::uint32_t await_entries(const open_journal& journal, const v1::JournalSuspension& suspension);
/// Marks the next batch of that rest. False if none was left.
bool continue_awaiting(const open_journal& journal);

}  // namespace hive::core
