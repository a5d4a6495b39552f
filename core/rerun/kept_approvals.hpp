#pragma once

#include <optional>
#include <string_view>

#include "base/result.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// permission_denied unless the caller may answer the step, or every approval in its sub-plan.
std::optional<error> check_may_keep(const v1::PlanDocuments& documents, const v1::PlannedStep& planned,
                                    std::string_view by, const v1::Caller& caller);

}  // namespace hive::core
