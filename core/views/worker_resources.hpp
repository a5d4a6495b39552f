#pragma once

#include <cstdint>
#include <map>

#include "base/resources.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core::views {

/// The worker's pools, with the grants of its leases and of its lingering and abandoned attempts.
resource_book read_resources(const table_reader& tables, const v1::Worker& worker);

/// The parts of a task's signature that serves_but_for_resources() reads.
v1::Signature signature_of(const v1::TaskSpec& spec);
/// Whether the worker serves the signature, if resources are left aside.
bool serves_but_for_resources(const v1::Worker& worker, const v1::Signature& signature);

/// The tasks for which workers are reserved, by worker.
std::map<std::uint64_t, std::uint64_t> read_worker_reservations(const table_reader& tables);

/// The worker's leases that take a slot.
std::uint32_t count_slot_leases(const table_reader& tables, const v1::Worker& worker);

/// Fills in `resource_loads` and `reserved_task_id`.
void add_resource_loads(const table_reader& tables, v1::Worker& worker);

}  // namespace hive::core::views
