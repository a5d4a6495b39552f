#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// The large arguments of a plan. Each has a row in table::plan_document, because the plan's own row is read for every
/// step, item and listing.
namespace hive::core {

/// The document number of these rows. Their part is an index into PlanSpec.large_arguments.
inline constexpr std::uint32_t arguments_document = 0xFFFF'FFFF;

inline key argument_key(std::uint64_t plan, int index) {
  return key{}.u64(plan).u32(arguments_document).u32(static_cast<std::uint32_t>(index));
}

/// Moves the large values out of spec.arguments, and lists them in spec.large_arguments. Does not store the spec.
void put_large_arguments(table_transaction& tables, std::uint64_t plan, v1::PlanSpec& spec);

/// The JSON of one value, or nothing if its row is missing.
std::optional<std::string> read_large_argument(const table_reader& tables, std::uint64_t plan, int index);

/// The JSON object with the value of every parameter. Throws broken_invariant if a row is missing.
std::string whole_arguments(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec);

/// Makes `spec` what it was before put_large_arguments().
void restore_large_arguments(const table_reader& tables, std::uint64_t plan, v1::PlanSpec& spec);

}  // namespace hive::core
