#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

/// The rows of the four definition tables.
namespace hive::core {

/// The row of table::counter with the number of definitions.
inline constexpr std::string_view definitions_counter = "D";

/// The start of a definition's keys in all of its tables but table::definition. A name has no zero byte.
inline key definition_prefix(std::string_view name) { return key{}.bytes(name).u8(0); }
inline key definition_version_key(std::string_view name, std::uint32_t version) {
  return definition_prefix(name).u32(version);
}
/// The key of a plan in table::definition_run, or of a schedule in table::definition_schedule.
inline key definition_user_key(std::string_view name, std::uint64_t id) { return definition_prefix(name).u64(id); }

/// The head of a definition that exists or was deleted.
std::optional<v1::DefinitionHead> read_definition_head(const table_reader& tables, std::string_view name);

error no_such_definition(std::string_view name);

/// One version of a definition; version 0 is the newest. not_found, in the field "name" or "version".
result<v1::StoredDefinition> read_definition(const table_reader& tables, std::string_view name, std::uint32_t version);

/// failed_precondition if the conversion of older data has found that this version must not be started or linked.
inline result<void> check_usable(const v1::StoredDefinition& stored) {
  if (stored.definition().refusal().empty()) return {};
  return error{errc::failed_precondition, stored.definition().refusal(), "name"};
}

/// A row of table::meta that exists once the conversion has refused a version.
inline constexpr std::string_view refused_definitions_key = "refused_definitions";

/// Visits the schedules that start a definition until `visit` returns false. `version` is 0 unless it is pinned.
void scan_definition_schedules(const table_reader& tables, std::string_view name,
                               const std::function<bool(std::uint64_t schedule, std::uint32_t version)>& visit);

/// The schedule that table::definition_schedule names. Throws broken_invariant if it is missing.
v1::Schedule require_schedule(const table_reader& tables, std::uint64_t id);

}  // namespace hive::core
