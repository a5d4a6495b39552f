#pragma once

#include <cstdint>

#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core::views {

/// read_spec() into the caller's message, which saves moving it. False if the task has no spec.
bool read_spec_into(const table_reader& tables, std::uint64_t id, v1::TaskSpec& spec);

}  // namespace hive::core::views
