#pragma once

#include <cstdint>

#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core::views {

/// At most `limit` steps of the plan from `offset` on, without reading their specs. Answers where the next page begins;
/// 0: that was all.
std::uint32_t add_columns(const table_reader& tables, const v1::Plan& plan, std::uint32_t offset, std::uint32_t limit,
                          bool with_graph, v1::StepColumns& columns);

/// A digit for each item of an array: see Task.item_states.
std::string read_item_states(const table_reader& tables, const v1::TaskStatus& array);

}  // namespace hive::core::views
