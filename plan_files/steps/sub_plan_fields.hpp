#pragma once

#include "hive/v1/plan.pb.h"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {

/// The defaults that apply to a step with a sub-plan: its labels, and the queue, priority and fairness that the steps
/// inside inherit.
v1::PlanStepSpec sub_plan_defaults(const v1::PlanStepSpec& defaults);

/// Reads the keys `plan` and `params` of a step. A plan that is written in place gets an empty document, which the
/// caller fills. A file gets its path, as written, as its name.
void read_sub_plan_fields(const map_reader& map, v1::PlanStepSpec& step);

}  // namespace hive::plan_files
