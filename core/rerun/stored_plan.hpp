#pragma once

#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "core/expr/value.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"
#include "hive/v1/plan_api.pb.h"

namespace hive::core {

/// A plan as the commands that create it have it.
struct plan_draft {
  v1::BeginPlan begin;
  std::vector<v1::PlannedStep> steps;
};

/// A plan that has ended, read back from the tables.
struct stored_plan {
  plan_id id;
  v1::PlanSpec spec;
  v1::PlanStatus status;
  std::string revision;
  plan_draft draft;  // its templates are as they were written
};

/// not_found, or failed_precondition if the plan has not ended.
result<stored_plan> read_stored_plan(const table_reader& tables, plan_id id);

/// Parses a plan's arguments. Empty text gives none.
result<expr::map> read_arguments(const std::string& json);

/// Sets the arguments of `document`, which has the parameters of the new plan: those of the request, and for the other
/// parameters the earlier values, unless these were the defaults.
result<void> carry_arguments(const stored_plan& earlier, const v1::RerunPlanRequest& request,
                             v1::PlanDocument& document, const core_limits& limits);

/// The stored plan once more, with the arguments of the request. failed_precondition for an old plan, whose stored
/// steps have not passed today's checks.
result<plan_draft> draft_again(const stored_plan& earlier, const v1::RerunPlanRequest& request,
                               const core_limits& limits);

}  // namespace hive::core
