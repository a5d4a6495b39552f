#include "core/plan_documents/document_rows.hpp"

#include <string>
#include <utility>
#include <vector>

#include "core/records/argument_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

void put_documents(table_transaction& tables, std::uint64_t root, const v1::PlanDocuments& documents) {
  v1::PreparedPlan own;
  *own.mutable_head() = documents.head();
  tables.put(table::plan_document, document_key(root, 0, 0), own.SerializeAsString());
  std::uint32_t number = 0;
  for (v1::PreparedPlan head : documents.plans()) {
    google::protobuf::RepeatedPtrField<v1::PlannedStep> steps;
    steps.Swap(head.mutable_steps());
    tables.put(table::plan_document, document_key(root, ++number, 0), head.SerializeAsString());
    std::uint32_t part = 0;
    for (auto step = steps.begin(); step != steps.end();) {
      v1::PreparedPlan row;
      while (step != steps.end() && static_cast<std::uint32_t>(row.steps_size()) < document_part_steps)
        *row.add_steps() = std::move(*step++);
      tables.put(table::plan_document, document_key(root, number, ++part), row.SerializeAsString());
    }
  }
}

void erase_documents(table_transaction& tables, std::uint64_t root) {
  for (const std::string& row : keys_with_prefix(tables, table::plan_document, key{}.u64(root)))
    tables.erase(table::plan_document, row);
}

std::optional<v1::PreparedPlan> read_document_part(const table_reader& tables, std::uint64_t root,
                                                   std::uint32_t document, std::uint32_t part) {
  return views::read_record<v1::PreparedPlan>(tables, table::plan_document, document_key(root, document, part));
}

v1::PlanDocuments read_documents(const table_reader& tables, std::uint64_t root) {
  v1::PlanDocuments documents;
  scan_prefix(tables, table::plan_document, key{}.u64(root), [&](std::string_view at, std::string_view value) {
    if (read_u32(at, 8) == arguments_document) return;
    const v1::PreparedPlan row = views::parse_record<v1::PreparedPlan>(table::plan_document, value).value();
    if (read_u32(at, 8) == 0) {
      *documents.mutable_head() = row.head();
    } else if (read_u32(at, 12) == 0 || documents.plans().empty()) {
      *documents.add_plans() = row;
    } else {
      documents.mutable_plans()->rbegin()->MergeFrom(row);
    }
  });
  return documents;
}

}  // namespace hive::core
