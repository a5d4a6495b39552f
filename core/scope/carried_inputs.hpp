#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "base/ids.hpp"
#include "core/expr/budget.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// A file or value may only name an external input, as a list of paths does, and so stay the same when that input
/// changes. A task's results therefore carry the fingerprints of the inputs that it got or received, and later keys
/// cover those. docs/internals/step-cache.md has the rules.
namespace hive::core {

/// One digest for fingerprint texts and other such digests. Empty if they all are.
std::string combine_inputs(const std::set<std::string>& parts);

/// All that the steps of a sub-plan can receive from the plans above it.
std::string inputs_above(const table_reader& tables, std::uint64_t plan);

/// The strings that the steps above a task have edited to make the parameters that it reads, each on a line. Not set if
/// that is unknown.
std::optional<std::string> texts_edited_above(const table_reader& tables, const v1::TaskSpec& filled);

/// Records what a step receives as it is decided: from above, from the steps that its templates read, and from its
/// needs. `left_out` names the needs that only supply an array's items.
void note_received_inputs(const table_reader& tables, const v1::TaskSpec& spec, const v1::PlanStep& step,
                          const std::set<std::string>& left_out, expr::budget& cost, v1::InputLineage& to);

/// What a step or an item has received. With `gets_results`, it can read the whole results of its needs.
std::string received_inputs(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool gets_results);

/// What the results of a task that is ending carry, apart from what its items or the steps of its sub-plan do.
v1::InputLineage inputs_passed_on(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                  const v1::PlanStep& step);

}  // namespace hive::core
