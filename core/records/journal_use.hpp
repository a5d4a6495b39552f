#pragma once

#include <cstdint>

#include "core/records/journal_keys.hpp"
#include "core/tables/scans.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Such a run has no queue timeout, which would end it without its cleanup.
inline bool has_begun_workflow(const v1::TaskStatus& status) {
  return status.run().is_structured() && (status.run().is_fixed() || status.journal().is_active());
}

/// Whether the task's function has ever recorded, suspended or restarted. Signals do not count: others send them.
inline bool has_used_journal(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status) {
  if (status.run().is_fixed() || status.journal().wakings() != 0 || status.reason() == v1::REASON_SUSPENDED)
    return true;
  if (status.journal().entries() == 0) return false;
  const journal_id journal = journal_of(id, status);
  const key signals = journal_prefix(journal).u8(v1::JournalKey::KIND_SIGNAL);
  const auto has_own_entry_from = [&](const key& from) {
    const auto row = first_key(tables, table::journal, from);
    return row && row->starts_with(journal_prefix(journal).view()) && !row->starts_with(signals.view());
  };
  return has_own_entry_from(journal_prefix(journal)) ||
         has_own_entry_from(journal_prefix(journal).u8(v1::JournalKey::KIND_SIGNAL + 1));
}

}  // namespace hive::core
