#pragma once

#include "plan_files/argo/fields.hpp"

namespace hive::plan_files {

/// Reads when a CronWorkflow runs from its `spec`. Without a `schedule`, it only notes that the plan runs once.
void read_argo_schedule(const argo_map& spec, argo_findings& findings, v1::ScheduleSpec* schedule);

}  // namespace hive::plan_files
