#include "actors/plans/definition_requests.hpp"

namespace hive {

caf::result<v1::SubmitPlanFileResponse> submit_plan_file(plan_supervisor_state&, v1::SubmitPlanFileRequest&) {
  return make_error(error{errc::internal, "not available", {}});
}
caf::result<v1::DefinePlanResponse> define_plan(plan_supervisor_state&, v1::DefinePlanRequest&) {
  return make_error(error{errc::internal, "not available", {}});
}
caf::result<v1::GetDefinitionResponse> get_definition(plan_supervisor_state&, v1::GetDefinitionRequest&) {
  return make_error(error{errc::internal, "not available", {}});
}
caf::result<v1::ListDefinitionsResponse> list_definitions(plan_supervisor_state&, v1::ListDefinitionsRequest&) {
  return make_error(error{errc::internal, "not available", {}});
}
caf::result<v1::DeleteDefinitionResponse> delete_definition(plan_supervisor_state&, v1::DeleteDefinitionRequest&) {
  return make_error(error{errc::internal, "not available", {}});
}
caf::result<v1::RunDefinitionResponse> run_definition(plan_supervisor_state&, v1::RunDefinitionRequest&) {
  return make_error(error{errc::internal, "not available", {}});
}
caf::result<v1::ListDefinitionRunsResponse> list_definition_runs(plan_supervisor_state&,
                                                                 v1::ListDefinitionRunsRequest&) {
  return make_error(error{errc::internal, "not available", {}});
}

}  // namespace hive
