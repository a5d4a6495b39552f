#pragma once

#include "core/state/machine_state.hpp"

/// Converts the holds of rules level 20, which clients had to ask for, to those of level 21. The sweep gives the stored
/// rows their holds, removes the holds that follow from no row, and then arms the timers of the unused trees. No tree
/// is collected before that last stage.
namespace hive::core {

/// Call when the rules reach level 21. Small tables are done at once.
void start_hold_sweep(context& on);
/// Fires file_timer::hold_sweep.
void continue_hold_sweep(context& on);

}  // namespace hive::core
