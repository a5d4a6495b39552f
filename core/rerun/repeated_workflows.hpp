#pragma once

#include "core/rerun/stored_plan.hpp"

namespace hive::core {

/// Whether a step of `earlier` that `next` does not reuse runs a workflow. A retry of `earlier` could then do the same
/// work again, with other step keys. A step that has not begun counts if a known worker runs its type as a workflow.
bool repeats_workflow(const table_reader& tables, const stored_plan& earlier, const plan_draft& next);

}  // namespace hive::core
