#pragma once

#include <string_view>

#include "core/time/timer_lanes.hpp"

namespace hive::core {

/// Does what a due timer is for. Its row is gone already. A retention timer must name a single task.
void fire_timer(context& on, const due_timer& timer);

v1::Outcome apply_tick(context& on, const v1::Tick& command);

v1::Outcome apply_note_gap(context& on, const v1::NoteGap& command);
std::vector<time_gap> load_gaps(const table_reader& tables);

}  // namespace hive::core
