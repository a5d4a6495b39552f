#pragma once

#include "migration/stage.hpp"

/// Internal to migration: the stages that keep old plans which could differ from running until a user has looked at
/// them. They come after the tail, because a held array or sub-plan would not draw the ids that it drew there.
namespace hive::migration {

/// Such a version stays readable, but nothing can start or link it.
position refuse_old_definitions(workspace& work);

/// Pauses such schedules as a user would, so that no worker resumes them, and labels their future runs.
position pause_old_schedules(workspace& work);

/// Labels such plans, and holds that label.
position hold_old_plans(workspace& work);

}  // namespace hive::migration
