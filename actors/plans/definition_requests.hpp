#pragma once

#include <caf/result.hpp>

#include "actors/plans/plan_supervisor.hpp"

/// The plan_supervisor's handlers for plan files and definitions.
namespace hive {

caf::result<v1::SubmitPlanFileResponse> submit_plan_file(plan_supervisor_state& state,
                                                         v1::SubmitPlanFileRequest& request);
caf::result<v1::DefinePlanResponse> define_plan(plan_supervisor_state& state, v1::DefinePlanRequest& request);
caf::result<v1::GetDefinitionResponse> get_definition(plan_supervisor_state& state, v1::GetDefinitionRequest& request);
caf::result<v1::ListDefinitionsResponse> list_definitions(plan_supervisor_state& state,
                                                          v1::ListDefinitionsRequest& request);
caf::result<v1::DeleteDefinitionResponse> delete_definition(plan_supervisor_state& state,
                                                            v1::DeleteDefinitionRequest& request);
caf::result<v1::RunDefinitionResponse> run_definition(plan_supervisor_state& state, v1::RunDefinitionRequest& request);
caf::result<v1::ListDefinitionRunsResponse> list_definition_runs(plan_supervisor_state& state,
                                                                 v1::ListDefinitionRunsRequest& request);

}  // namespace hive
