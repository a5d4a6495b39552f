#pragma once

#include "core/listing/scope_view.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: signals that can start their task, and the successors that get those which a task did not take.
namespace hive::core {

/// A function's signal names its run after this prefix, where a client's names an identity.
inline constexpr const char* run_sender_prefix = "run ";

/// Why a sender with this scope may not send the signal.
std::optional<error> check_signal_scope(const context& on, scope_view& view, const v1::SignalTaskRequest& signal);

/// What is wrong with the signal or its start, whoever receives it.
std::optional<error> check_signal_form(const context& on, const v1::SignalTaskRequest& command);

/// Any signal, including requests and signals with a start. Only a function's has `on_behalf_of`, which names its run.
v1::Outcome apply_signal_task(context& on, const v1::SignalTaskRequest& command);

/// [stores] The task has completed with untaken signals, and is stored. Moves those with a start to a successor, and
/// reports the others as dropped.
void pass_on_signals(context& on, task_id id, v1::TaskStatus& status);

/// [stores] If the task is an entity, gives it the signals of its key's earlier runs whose loading step has failed.
/// Until a run publishes its state, it cannot be told from an ordinary workflow, which must not get those signals.
void adopt_first_signals(context& on, task_id id);

}  // namespace hive::core
