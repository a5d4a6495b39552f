#pragma once

#include <optional>
#include <string_view>

#include "core/state/machine_state.hpp"
#include "core/tasks/task_transitions.hpp"

/// Internal to core: steps that are no work, but wait for a time or for somebody's word. They hold no slot.
namespace hive::core {

/// What becomes of a step that has waited, or was repeated, as long as it may be.
ending ending_at_limit(v1::OnLimit what, v1::Reason reason, const stored_text& text);

/// The answer that a rerun keeps for an approval inside an array or a sub-plan, if any.
std::optional<v1::StepAnswer> find_kept_answer(const context& on, task_id id, const v1::TaskStatus& status);

/// [stores] Ends an approval.
void end_with_answer(context& on, task_id id, v1::TaskStatus& status, const v1::StepAnswer& answer);

/// [stores] The step waits from now on.
void begin_wait(context& on, task_id id, v1::TaskStatus& status, const v1::PlanStep& step);

/// [stores] A timer of the task is due. False: the task is no wait.
bool end_wait(context& on, task_id id, v1::TaskStatus& status);

/// Whether `update` is the answer that this step waits for, or takes early: completed or failed.
bool is_answer(const context& on, const v1::UpdateTaskStatus& update, const v1::TaskStatus& status);

/// failed_precondition, with who it was, if somebody has answered already.
std::optional<error> check_unanswered(const v1::TaskStatus& status);

/// [stores] The step ends with it, now or as soon as it waits. Its result says who answered what and when: {"approved",
/// "answered_as", "at", "by", "data"}.
v1::Outcome apply_answer(context& on, task_id id, v1::TaskStatus& status, const v1::UpdateTaskStatus& update);

/// It was taken, or is for a run of the plan that is over.
void forget_early_answer(context& on, const v1::TaskStatus& status, v1::PlanStep step);

}  // namespace hive::core
