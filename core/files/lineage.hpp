#pragma once

#include <string>

#include "core/state/machine_state.hpp"
#include "core/state/plan_record.hpp"

/// The record of what a step was given by its needs. docs/internals/step-cache.md describes it.
namespace hive::core {

/// Whether a plan with this step must track its lineage: the step has a cache, or is an array whose failed items can be
/// retried after later steps have run.
bool needs_lineage(const v1::PlannedStep& planned);
/// The same for the steps of a plan's sub-plans.
bool needs_lineage(const v1::PlanDocuments& documents);

/// PlanSpec.outer_side_effects for a rerun of this plan. A rerun of a sub-plan has no calling step, but its steps still
/// read what that step's needs have left in a shared folder.
std::string side_effects_for_rerun(const table_reader& tables, plan_id earlier);

/// Records the outcomes of the needs of a step that is being decided. Does not store the status.
void record_needs(context& on, const plan_record& plan, v1::TaskStatus& status);

/// Whether a need of this step or item has been retried, and no longer has the outcome that the step was given. For a
/// step without a lineage, any retry that ended after the step became ready counts.
bool have_needs_changed(const table_reader& tables, task_id id, const v1::TaskStatus& status);

/// The same for a task that has been looked up in the cache. This also covers an item's earlier items.
bool is_cache_key_outdated(const context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
