#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: plans that wait before their first step, for their limits or for the end of another plan. Their
/// parents are blocked. Whatever makes room starts those that fit now, by priority, then by age; what is too large lets
/// others pass until units are reserved for it, as tasks do.
namespace hive::core {

/// Why a plan whose parent asks for these limits may not start now; UNSPECIFIED: it may. May reserve units for a larger
/// request that the plan would overtake.
v1::Reason find_plan_obstacle(context& on, const v1::TaskStatus& parent);

/// [stores] The plan whose unique key another one had goes on when that has ended.
void begin_successor(context& on, plan_id id);
/// [stores the parent] A plan that waits is canceled: it will not start any more.
void leave_plan_line(context& on, plan_id id);

/// At the end of each command: starts those for which it has made room, the rest of very many by a timer.
void begin_plans_in_line(context& on);
/// Timer plan_line.
void on_line_timer(context& on, std::string_view cursor);

}  // namespace hive::core
