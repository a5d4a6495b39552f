#pragma once

#include "core/checker/check_run.hpp"

namespace hive::core::views {

/// The options of runs, their signatures, and the counts and drains of versions.
void check_runs(check_run& run);

}  // namespace hive::core::views
