#pragma once

#include <algorithm>
#include <cstdint>

#include "core/records/record_reader.hpp"
#include "hive/v1/array.pb.h"
#include "hive/v1/limit.pb.h"

/// How long a finished task is kept. `queue` has the settings of the task's queue, which may be empty.
namespace hive::core {

/// Whether the task has something that a person may want to look at or retry.
inline bool is_kept_as_failed(const table_reader& tables, const v1::TaskStatus& status) {
  if (status.state() == v1::TASK_STATE_FAILED || status.has_lost_work()) return true;
  if (!status.is_array()) return false;
  const auto array = views::read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
  return array && array->failed() != 0;
}

/// The time for the task's outcome: its own, or else its queue's. 0 if neither has one. It is never shorter than
/// the `for_ms` of the task's unique key, which the purge would free.
inline std::int64_t outcome_retention_ms(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status,
                                         const v1::Queue& queue) {
  if (!status.has_own_retention() && !queue.has_retention()) return 0;
  v1::Retention times = queue.retention();
  const bool keeps_key = status.unique_while() == v1::Unique::ALWAYS;
  const auto spec =
      status.has_own_retention() || keeps_key ? views::read_spec_without_payload(tables, id) : std::nullopt;
  if (spec && status.has_own_retention()) times.MergeFrom(spec->retention());
  std::int64_t ms = status.state() == v1::TASK_STATE_COMPLETED ? times.completed_ms() : times.canceled_ms();
  if (is_kept_as_failed(tables, status)) ms = times.failed_ms();
  return ms != 0 && keeps_key && spec ? std::max(ms, spec->unique().for_ms()) : ms;
}

/// That time, or else the general retention of the queue, or else the node's.
inline std::int64_t task_retention_ms(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status,
                                      const v1::Queue& queue, std::int64_t node_retention_ms) {
  if (const std::int64_t chosen_ms = outcome_retention_ms(tables, id, status, queue); chosen_ms != 0) return chosen_ms;
  return queue.retention_ms() != 0 ? queue.retention_ms() : node_retention_ms;
}

}  // namespace hive::core
