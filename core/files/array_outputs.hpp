#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: gathers the outputs of an array's items. `status` is that of the array's task. All functions may
/// be called while a plan_record is held.
///
/// An array whose items have ended keeps running until their results have been read, which may take
/// several commands.
namespace hive::core {

/// Reads results until the row budget is spent, continuing where the last call stopped. Returns true if all have been
/// read. Otherwise arms the timer array_gather.
bool read_item_outputs(context& on, const v1::TaskStatus& status);

/// After read_item_outputs(): the first output of an item that names no stored file. Release 1.1.0 stored such
/// references.
std::optional<error> find_missing_output(const context& on, const v1::TaskStatus& status);

/// Discards what read_item_outputs() has read.
void forget_item_outputs(context& on, std::uint64_t array);

/// Gives an array that has ended one folder for each declared output, with a folder in it for each item. Reads the
/// results that are still unread. An output that exceeds a limit, or that lacks an item's file, gets no file. Does not
/// store the status.
void gather_array_outputs(context& on, task_id id, v1::TaskStatus& status);

/// If the step runs a sub-plan, lists that plan's `outputs` in `spec`, each with its name as its path.
void add_sub_plan_outputs(const context& on, const v1::TaskStatus& step, v1::TaskSpec& spec);

}  // namespace hive::core
