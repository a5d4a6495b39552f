#pragma once

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// One item for each combination of values in the columns `group_by`, with those columns and its records as `rows`.
/// Groups and rows are sorted, so that the order of `records` reaches no result and no cache key. The work is charged
/// once for each record. invalid_argument if a record lacks a column.
result<expr::list> group_records(const v1::FanOut& fan_out, const expr::list& records, expr::budget& cost);

}  // namespace hive::core
