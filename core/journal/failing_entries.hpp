#pragma once

#include <vector>

#include "core/journal/journal_rows.hpp"

/// Internal to core: open entries that have failed and are tried again, and the parking of their run.
namespace hive::core {

/// Makes the entry's latest failure the task's `failed_try`, because searches for errors do not read journals.
void note_failed_try(const open_journal& journal, const v1::JournalEntry& entry);

/// Parks the run for this persistent entry, which has been written.
void park_for_entry(const open_journal& journal, const v1::JournalEntry& entry);

/// The steps that wait for an operator, up to `count_max`.
std::vector<v1::JournalEntry> read_stalled_steps(const open_journal& journal, std::size_t count_max);

/// Makes the next tries of those steps due now, as many as one sweep takes. False if there is none.
bool resume_stalled_steps(const open_journal& journal);

}  // namespace hive::core
