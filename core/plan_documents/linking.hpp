#pragma once

#include <string>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Copies the stored definitions that the plan's steps run, at any depth, into `documents`. Then checks what needs all
/// documents together: cycles, the depth, the bounds and the arguments of each call. `arguments` are the outermost
/// plan's, as PlanSpec has them. Deterministic, so the rules can call it. After a failure, `documents` is partly
/// filled.
result<void> link_definitions(const table_reader& tables, v1::PlanDocuments& documents, const std::string& arguments,
                              const core_limits& limits);

}  // namespace hive::core
