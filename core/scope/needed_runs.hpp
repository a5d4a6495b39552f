#pragma once

#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// A cached step runs again whenever a need that hands it no file has run, because that need may have left its work
/// anywhere. The step's key therefore covers these runs.
namespace hive::core {

/// How `explain` names that part of a key.
inline constexpr std::string_view needed_runs_part = "the runs of its needs";

/// Identifies the attempt that did a task's work. A cache hit stands for the task that stored the entry.
std::string own_run(task_id id, const v1::TaskStatus& status);

/// The task's Lineage.run, or else its own run.
std::string recorded_run(task_id id, const v1::TaskStatus& status);

/// The runs that every cached step of a sub-plan covers: those that the calling step or item needs.
std::string runs_above(const table_reader& tables, const v1::PlanSpec& plan);

/// Sets `needed_runs` and `unreferenced_sources` for a step that is being decided.
void note_needed_runs(const table_reader& tables, const v1::PlanSpec& plan, task_id step, v1::Lineage& made);

/// The runs that the key of a step or an item covers. Empty if there are none.
std::string needed_runs_of(const table_reader& tables, task_id id, const v1::TaskStatus& status);

/// The runs that a step or an item without any work of its own passes on. Never empty.
std::string runs_passed_on(const table_reader& tables, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
