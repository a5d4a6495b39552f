#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the rules of stored definitions.
namespace hive::core {

v1::Outcome apply_define_plan(context& on, const v1::DefinePlan& command);
v1::Outcome apply_delete_definition(context& on, const v1::DeleteDefinition& command);

/// The command that starts a definition, with its arguments checked and its queues' defaults applied. Changes no table.
/// Fails if the definition is missing, the arguments do not fit, or the plan is too large for one command.
result<v1::CreatePlan> plan_of_definition(context& on, const v1::DefinitionCall& call);

/// Adds a plan that becomes visible to the runs of its definition, if it has one.
void index_definition_run(context& on, plan_id plan, const v1::PlanSpec& spec);
/// Removes a plan that is erased from the runs of its definition.
void unindex_definition_run(context& on, plan_id plan, const v1::PlanSpec& spec);

/// Gives the steps of a stored plan the defaults that their queues have now. `document` is the plan as it was written.
void renew_step_defaults(const context& on, const v1::PlanDocument& document, v1::CreatePlan& plan);

}  // namespace hive::core
