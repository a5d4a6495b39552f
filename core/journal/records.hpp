#pragma once

#include <optional>

#include "core/journal/journal_rows.hpp"

/// Internal to core/journal: a worker's `record` report.
namespace hive::core {

/// invalid_argument for a key that no entry can have. `path` ends with a dot.
std::optional<error> check_journal_key(const v1::JournalKey& entry, const std::string& path);

/// Why the record cannot be added to the journal of a task with this status.
std::optional<error> check_record(const context& on, task_id id, const v1::TaskStatus& status,
                                  const v1::JournalRecord& record);
/// Applies the checked record of a command, and fills in the answer. Does not store.
void add_record(const open_journal& journal, const v1::Command& command, v1::JournalAnswer& answer);

}  // namespace hive::core
