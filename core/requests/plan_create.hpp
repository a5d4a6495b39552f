#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the commands that create a plan, at once or in parts. A refusal leaves no trace.
namespace hive::core {

v1::Outcome apply_begin_plan(context& on, const v1::BeginPlan& command);
v1::Outcome apply_append_steps(context& on, const v1::AppendSteps& command);
v1::Outcome apply_commit_plan(context& on, const v1::CommitPlan& command);
v1::Outcome apply_create_plan(context& on, const v1::CreatePlan& command);
v1::Outcome apply_drop_plan(context& on, const v1::DropPlan& command);

}  // namespace hive::core
