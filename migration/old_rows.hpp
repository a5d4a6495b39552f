#pragma once

#include "migration/stage.hpp"

/// Internal to migration: the stages that give older rows the form that today's rules expect.
namespace hive::migration {

/// Whether a release up to 1.4.0 was still adding the holds of files or the label index.
bool has_open_sweep(const core::table_reader& tables);

/// Counters, clocks and numbers that older rules did not keep. Also decides whether the holds and labels are rebuilt.
position complete_small_tables(workspace& work);

/// Up to release 1.1.0, clients had to ask for holds. These stages derive them from the rows, in this order.
position drop_old_holds(workspace& work);
position hold_named_files(workspace& work);
position arm_unused_trees(workspace& work);

/// Up to release 1.1.0, there was no label index.
position index_task_labels(workspace& work);
position index_array_labels(workspace& work);

/// Release 1.0.0 did not note in a step that an approval before it had timed out.
position note_unapproved_needs(workspace& work);

/// Today's rules may succeed where the old ones have failed.
position retry_failed_timers(workspace& work);

}  // namespace hive::migration
