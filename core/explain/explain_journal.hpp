#pragma once

#include <cstdint>
#include <string>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core {

/// Adds what a task's journal and its parent say to its explanation. Writes the summary of a suspended task.
void explain_journal(const table_reader& tables, task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                     v1::ExplainTaskResponse& answer);

/// Adds the forms of `hivectl task resolve` that fit a workflow, a plan or a plan's step. Returns whether a retry would
/// run one of those steps again.
bool offer_resolutions(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                       v1::ExplainTaskResponse& answer);

/// Whether a retry of this ended task would repeat an attempt that was cut off, or an entry that is in doubt.
bool may_repeat_effect(const table_reader& tables, task_id id, const v1::TaskStatus& status);

/// For a failed or canceled function that a retry would not simply run again. Otherwise empty. `repeats_work`: a retry
/// would repeat work that may have had its effect.
std::string advise_on_retry(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool repeats_work);

}  // namespace hive::core
