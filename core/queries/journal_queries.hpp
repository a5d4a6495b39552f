#pragma once

#include <cstdint>
#include <optional>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/journal.pb.h"

namespace hive::core {

/// A page of a task's journal. Does not wait.
result<v1::GetJournalResponse> get_journal(const table_reader& tables, const v1::GetJournalRequest& request,
                                           std::int64_t now_unix_ms);

/// Whether a request that may wait has to be answered now: an entry has closed, or the task was canceled or has ended.
/// With `only_asked`: the function asks for something, or the task has ended.
bool has_journal_news(const table_reader& tables, const v1::GetJournalRequest& request);

/// The next time at which a task stops waiting, if no task is queued or running. For skipping time in tests.
std::optional<std::int64_t> find_idle_wait_end(const table_reader& tables);

}  // namespace hive::core
