#pragma once

#include "core/journal/journal_rows.hpp"

/// Internal to core/durable: which names of approvals a task has used before. TaskStatus.questions remembers that
/// across restarts and retries, which erase the entries.
namespace hive::core {

/// Does not store. Counts an approval that has just been opened, and emits task.approval_requested.
void announce_question(const open_journal& journal, const v1::JournalEntry& approval);

/// Whether an answer that names the open `approval` like this could have been meant for an earlier one. The name and
/// the count of `named` may be missing.
bool may_mean_earlier_question(const open_journal& journal, const v1::JournalKey& approval,
                               const v1::JournalKey& named);

}  // namespace hive::core
