#pragma once

#include "base/result.hpp"
#include "core/expr/expression.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Sets the path of each output that has a template. invalid_argument, with the field "outputs.NAME", if a value is
/// null, a list or a map, or if the path does not stay within the task's folder.
result<void> fill_output_paths(expr::scope& names, expr::budget& cost, v1::TaskSpec& spec);

}  // namespace hive::core
