#pragma once

#include <optional>

#include "core/journal/journal_rows.hpp"

/// Internal to core/durable: the steps that read a child's id or signal it, which the node performs.
namespace hive::core {

/// Why the record must be refused. Other faults fail the step instead.
std::optional<error> check_send(const context& on, journal_id journal, const v1::JournalRecord::Send& send);

/// Delivers the signal, if there is one, and closes `entry`. `before` is as for write_entry. Does not store the parent.
void perform_send(const open_journal& journal, const v1::JournalRecord::Send& send, v1::JournalEntry& entry,
                  const v1::JournalEntry* before);

}  // namespace hive::core
