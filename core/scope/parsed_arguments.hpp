#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "core/expr/value.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// The value of spec.large_arguments(index), with its spellings. Each thread remembers the values that it used last,
/// so that `params.samples[item_index]` does not parse the list for every item. This costs no work of a budget, because
/// what a thread remembers must not change the outcome of a command.
result<expr::value> parse_large_argument(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec,
                                         int index);

}  // namespace hive::core
