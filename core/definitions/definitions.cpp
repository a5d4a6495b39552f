#include "core/definitions/definitions.hpp"

namespace hive::core {

v1::Outcome apply_define_plan(context&, const v1::DefinePlan&) { return refuse(errc::internal, "not available"); }
v1::Outcome apply_delete_definition(context&, const v1::DeleteDefinition&) {
  return refuse(errc::internal, "not available");
}
result<v1::CreatePlan> plan_of_definition(context&, const v1::DefinitionCall&) {
  return error{errc::not_found, "there is no such definition", "name"};
}
void index_definition_run(context&, plan_id, const v1::PlanSpec&) {}
void unindex_definition_run(context&, plan_id, const v1::PlanSpec&) {}

}  // namespace hive::core
