#pragma once

#include "core/tables/table.hpp"
#include "hive/v1/schedule.pb.h"

namespace hive::core {

/// Fills `declared_digests` for the response's schedule. Reads all workers.
///
/// A worker lists the digests of all its declarations in its labels `hive.schedules.N`. A schedule's own digests are
/// those in its annotation `hive.declared`, so the answer shows nothing of other schedules.
void add_declared_digests(const table_reader& tables, v1::GetScheduleResponse& response);

}  // namespace hive::core
