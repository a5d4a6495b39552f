#pragma once

#include <cstdint>

#include "core/tables/table.hpp"

namespace hive::core {

/// Counts the places at which a plan goes on without a worker within `within_ms`: waits, the timeouts of approvals and
/// signals, delays of steps that need no worker, and changes that the node is still working through. Waits in paused
/// plans do not count. The work is bounded, so later ones may be left out.
std::uint32_t count_ending_waits(const table_reader& tables, std::int64_t now_unix_ms, std::int64_t within_ms);

}  // namespace hive::core
