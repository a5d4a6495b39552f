#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

/// Internal to core: the commands about workers: registrations, offers of slots, and reports.
namespace hive::core {

v1::Outcome apply_report(context& on, worker_id worker, const v1::TaskReport& report);

v1::Outcome apply_register_worker(context& on, const v1::RegisterWorker& command);
v1::Outcome apply_drain_worker(context& on, const v1::DrainWorker& command);
v1::Outcome apply_drain_version(context& on, const v1::DrainVersion& command);
v1::Outcome apply_end_worker(context& on, const v1::EndWorker& command);
v1::Outcome apply_reclaim_leases(context& on, const v1::ReclaimLeases& command);

/// Timer worker_retention: a worker that has been lost or gone for limits.retention_ms is forgotten; its name is free.
void on_worker_retention(context& on, worker_id id);

v1::Outcome apply_offer_slots(context& on, const v1::OfferSlots& command);

/// What is stored of an exception that a worker has reported.
v1::TaskError kept_error(const v1::TaskError& reported, std::uint32_t attempt_number);

/// failed_precondition for a report of an attempt that the worker does not hold.
error stale_report(const v1::TaskReport& report, worker_id worker, const v1::TaskStatus& status);

}  // namespace hive::core
