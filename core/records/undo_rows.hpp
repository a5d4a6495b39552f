#pragma once

#include <optional>

#include "core/records/journal_reader.hpp"

namespace hive::core {

/// The first entry, by name, that undoes others and `is_wanted`.
template <class IsWanted>
std::optional<v1::JournalEntry> find_undo(const table_reader& tables, journal_id journal, const IsWanted& is_wanted) {
  std::optional<v1::JournalEntry> found;
  scan_index(tables, journal, journal_part::undo, {}, [&](std::string_view at, std::string_view) {
    if (v1::JournalEntry undo = require_entry(tables, journal, unpack_key(at)); is_wanted(undo))
      found = std::move(undo);
    return !found;
  });
  return found;
}

inline bool is_failed_undo(const v1::JournalEntry& entry) {
  return entry.has_undo() && (entry.outcome() == v1::JournalEntry::OUTCOME_FAILED ||
                              entry.outcome() == v1::JournalEntry::OUTCOME_TIMED_OUT);
}

}  // namespace hive::core
