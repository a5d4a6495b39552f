#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "persistence/lmdb/lmdb_tables.hpp"

namespace hive::persistence {

/// Verifies about `bytes` of the rows that have a checksum, and advances `position`. data_loss names the damage.
result<void> verify_rows(lmdb_context& file, const lmdb_snapshot& rows, verification& position, std::uint64_t bytes);

}  // namespace hive::persistence
