#pragma once

#include <cstdint>
#include <string_view>

#include "core/records/record_reader.hpp"

/// The rows of abandoned attempts: see core/admission/abandoned_grants.hpp. They are in table::meta, and each is a
/// TaskStatus with the worker, the attempt, the grant and the time at which the grant is released at the latest.
namespace hive::core {

inline constexpr std::string_view abandoned_prefix = "abandoned.";

inline key abandoned_key(worker_id worker) { return key{}.bytes(abandoned_prefix).u64(worker.value); }
inline key abandoned_key(worker_id worker, task_id id, std::uint32_t attempt_number) {
  return abandoned_key(worker).u64(id.value).u32(attempt_number);
}

/// Calls `visit` with the task and the row of each abandoned attempt whose key begins with `prefix`.
template <class Visitor>
void for_each_abandoned(const table_reader& tables, std::string_view prefix, const Visitor& visit) {
  scan_prefix(tables, table::meta, prefix, [&](std::string_view at, std::string_view value) {
    const task_id id{read_u64(at, abandoned_prefix.size() + sizeof(std::uint64_t))};
    visit(id, *views::parse_record<v1::TaskStatus>(table::meta, value));
  });
}

}  // namespace hive::core
