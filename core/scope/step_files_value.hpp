#pragma once

#include "base/ids.hpp"
#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// The value of steps.NAME.files: each output's reference by its name, or null if the step did not make it.
/// A reference also has the file's own name.
result<expr::value> files_of_step(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                  expr::budget& cost);

}  // namespace hive::core
