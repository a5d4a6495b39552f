#pragma once

#include "core/checker/check_run.hpp"

namespace hive::core::views {

/// That table::task_label has exactly the labels of the specs.
void check_label_index(check_run& run);

}  // namespace hive::core::views
