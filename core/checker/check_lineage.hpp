#pragma once

#include "core/checker/check_run.hpp"

namespace hive::core::views {

/// Checks that ended tasks have their outcomes, and that the sums of arrays and sub-plans match their members.
void check_lineage(check_run& run);

}  // namespace hive::core::views
