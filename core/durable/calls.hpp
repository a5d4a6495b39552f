#pragma once

#include "core/journal/journal_rows.hpp"

/// Internal to core: the entries of calls.
namespace hive::core {

/// The worker that has sent this report. Its name is copied, because a child may outlive the worker's record.
v1::CallingWorker calling_worker_of(const context& on, const v1::Command& command);

/// The refusal of the old definition that this command's new call would start, also as a sub-plan.
std::optional<error> find_refused_definition(const open_journal& journal, const v1::Command& command);

/// Starts the child that the command's record asks for, and writes `entry`, which is new. Does not store.
void open_call(const open_journal& journal, const v1::Command& command, v1::JournalEntry& entry);

/// Cancels the live child of this open call. The call closes when the child has ended, which may be at once. Stores the
/// parent, and loads it again.
void withdraw_call(const open_journal& journal, const v1::JournalEntry& before);

/// A child that a call has started has ended. Closes the call, if its parent still waits for it, and stores the parent.
void end_call(context& on, task_id child, const v1::TaskStatus& ended);

/// A persistent child has used up its attempts, and goes on. Notes its error in its call, and parks and stores its
/// parent.
void park_caller(context& on, task_id child, const v1::TaskStatus& failing);

}  // namespace hive::core
