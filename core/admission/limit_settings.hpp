#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the commands that change limits and queues.
namespace hive::core {

v1::Outcome apply_set_limit(context& on, const v1::SetLimit& command);
v1::Outcome apply_delete_limit(context& on, const v1::DeleteLimit& command);
v1::Outcome apply_hold_limit(context& on, const v1::HoldLimit& command);
v1::Outcome apply_set_queue(context& on, const v1::SetQueue& command);
v1::Outcome apply_pause_queue(context& on, const v1::PauseQueue& command);
v1::Outcome apply_delete_queue(context& on, const v1::DeleteQueue& command);

}  // namespace hive::core
