#pragma once

#include <optional>
#include <string_view>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// permission_denied unless `caller` may answer the step, or every approval in its sub-plan.
std::optional<error> check_may_keep(const v1::PlanDocuments& documents, const v1::PlannedStep& planned,
                                    std::string_view caller);

/// The answer to the completed approval `earlier`, for a step that is decided again. Nothing if it had timed out.
std::optional<v1::StepAnswer> kept_answer(const table_reader& tables, task_id earlier, std::string_view caller);

}  // namespace hive::core
