#pragma once

#include <cstdint>
#include <string_view>

#include "core/records/record_reader.hpp"

/// The rows of attempts that keep their units after their end: see core/admission/lingering.hpp. They are in
/// table::meta, and each is a TaskStatus with the signature, worker, attempt, lease time and end of the grace period.
namespace hive::core {

inline constexpr std::string_view lingering_prefix = "lingering.";

inline key lingering_key(task_id id) { return key{}.bytes(lingering_prefix).u64(id.value); }
inline key lingering_key(task_id id, std::uint32_t attempt_number) { return lingering_key(id).u32(attempt_number); }

/// Calls `visit` with the task and the row of each lingering attempt whose key begins with `prefix`.
template <class Visitor>
void for_each_lingering(const table_reader& tables, const Visitor& visit, std::string_view prefix = lingering_prefix) {
  scan_prefix(tables, table::meta, prefix, [&](std::string_view at, std::string_view value) {
    visit(task_id{read_u64(at, lingering_prefix.size())}, *views::parse_record<v1::TaskStatus>(table::meta, value));
  });
}

}  // namespace hive::core
