#pragma once

#include "core/journal/journal_rows.hpp"

/// Internal to core: how the end of a child becomes the outcome of its call.
namespace hive::core {

/// Gives `entry` the outcome of its `child`, which has ended, and writes it. `before` is as for write_entry.
void close_call(const open_journal& journal, v1::JournalEntry& entry, const v1::TaskStatus& child,
                const v1::JournalEntry* before);

}  // namespace hive::core
