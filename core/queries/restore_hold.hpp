#pragma once

#include "core/records/limit_table.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

/// Whether the data was restored with --paused and nobody has released that hold yet. The leader then fires no schedule
/// and sends no webhook. The rules keep tasks from starting.
inline bool is_paused_by_restore(const table_reader& tables) {
  const auto hold = views::read_record<v1::Hold>(tables, table::limit, hold_settings_row(restore_hold));
  return hold && hold->released_unix_ms() == 0;
}

}  // namespace hive::core
