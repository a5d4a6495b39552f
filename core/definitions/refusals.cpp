#include "core/definitions/refusals.hpp"

#include "core/plan_documents/linking.hpp"
#include "core/plan_validation/definition_check.hpp"
#include "core/records/definition_rows.hpp"

namespace hive::core {

std::optional<error> find_refusal(const table_reader& tables, const v1::BeginPlan& plan, const core_limits& limits) {
  if (!tables.get(table::meta, refused_definitions_key)) return std::nullopt;
  v1::PlanDocuments documents = plan.documents();
  const auto linked = link_definitions(tables, documents, plan.document().arguments(), limits);
  if (linked || linked.failure().code != errc::failed_precondition) return std::nullopt;
  return linked.failure();
}

std::optional<error> find_refusal(const table_reader& tables, const v1::DefinitionCall& call,
                                  const core_limits& limits) {
  if (!tables.get(table::meta, refused_definitions_key)) return std::nullopt;
  auto stored = read_definition(tables, call.name(), call.version());
  if (!stored) return std::nullopt;
  if (auto usable = check_usable(*stored); !usable) return usable.failure();
  const auto resolved = resolve_call(*stored, call, limits);  // a parameter may choose a sub-plan
  if (!resolved) return std::nullopt;
  v1::BeginPlan& plan = *stored->mutable_create_plan()->mutable_begin();
  plan.mutable_document()->set_arguments(resolved->json);
  return find_refusal(tables, plan, limits);
}

}  // namespace hive::core
