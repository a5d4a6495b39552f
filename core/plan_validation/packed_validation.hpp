#pragma once

#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "core/plan_validation/plan_validator.hpp"

namespace hive::core {

/// validate_plan() for a document whose steps are packed apart from its `head`, with the same results and errors. The
/// steps become messages, which take about 1 KiB each, only after they have passed the checks.
result<validated_plan> validate_packed_plan(const v1::PlanDocument& head, packed_plan packed,
                                            const core_limits& limits);

}  // namespace hive::core
