#pragma once

#include <cstdint>
#include <optional>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// The documents that an outermost plan keeps in table::plan_document. Document 0 holds the plan's own parameters.
namespace hive::core {

/// Part 0 of a document is its head. Each further part has this many steps, except the last.
inline constexpr std::uint32_t document_part_steps = 500;

inline key document_key(std::uint64_t root, std::uint32_t document, std::uint32_t part) {
  return key{}.u64(root).u32(document).u32(part);
}

/// The plan that keeps the documents of this one.
inline std::uint64_t root_of(std::uint64_t plan, const v1::PlanSpec& spec) {
  return spec.root_plan_id() != 0 ? spec.root_plan_id() : plan;
}

void put_documents(table_transaction& tables, std::uint64_t root, const v1::PlanDocuments& documents);
void erase_documents(table_transaction& tables, std::uint64_t root);

std::optional<v1::PreparedPlan> read_document_part(const table_reader& tables, std::uint64_t root,
                                                   std::uint32_t document, std::uint32_t part);
/// All documents with their steps, as put_documents() got them but without the calls.
v1::PlanDocuments read_documents(const table_reader& tables, std::uint64_t root);

}  // namespace hive::core
