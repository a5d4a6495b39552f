#pragma once

#include <string>
#include <vector>

#include "actors/context/service_context.hpp"
#include "actors/plans/plan_intake.hpp"

/// Turns requests about plan files and definitions into plans and commands. This is slow, and safe on any thread.
namespace hive {

/// A plan that is ready for the intake, and the response as far as it is known by then.
template <class Response>
struct prepared_submission {
  v1::CreatePlanRequest plan;  // empty in a dry run
  plan_origin origin;
  Response response;
};

result<prepared_submission<v1::SubmitPlanFileResponse>> prepare_plan_file(const service_context& context,
                                                                          const v1::SubmitPlanFileRequest& request);

result<prepared_submission<v1::RunDefinitionResponse>> prepare_run(const service_context& context,
                                                                   const v1::RunDefinitionRequest& request);

struct prepared_definition {
  v1::DefinePlan command;
  v1::DefinePlanResponse response;  // of a dry run
};
result<prepared_definition> prepare_definition(const service_context& context, const v1::DefinePlanRequest& request);

}  // namespace hive
