#pragma once

#include "core/checker/check_run.hpp"

namespace hive::core::views {

/// Parked runs and kept units. Call it before check_counters().
void check_workflows(check_run& run);

}  // namespace hive::core::views
