#pragma once

#include <string>
#include <string_view>

#include "core/records/file_rows.hpp"
#include "core/state/machine_state.hpp"

/// Who keeps which trees alive at rules level 20. At other levels, the functions that hold and release do nothing: from
/// level 21, core/files/holding_transaction.hpp does their work. Trees that do not exist are ignored.
namespace hive::core {

/// The kind, and an id or a hash of the name.
struct file_owner {
  std::string bytes;
};

/// A task or a plan. Its trees are released when it is purged.
file_owner task_owner(task_id id);
file_owner named_owner(owner_kind kind, std::string_view name);

inline bool names_files(const v1::TaskSpec& spec) { return !spec.files().empty() || !spec.input_files().empty(); }

/// `tree` is in hexadecimal.
void hold_tree(context& on, const file_owner& owner, std::string_view tree);
void hold_spec_files(context& on, const file_owner& owner, const v1::TaskSpec& spec);
/// Holds the trees that the documents of sub-plans name.
void hold_document_files(context& on, const file_owner& owner, const v1::PlanDocuments& documents);
/// Holds the trees of the arguments and of the steps.
void hold_plan_files(context& on, const file_owner& owner, const v1::CreatePlan& plan);
/// Holds the tree of every {"$file": HASH} in the text.
void hold_files_named_in(context& on, const file_owner& owner, std::string_view json);
/// Replaces what the schedule holds.
void hold_schedule_files(context& on, std::string_view name, const v1::SetSchedule& command);
/// Releases all that the owner holds. The trees stay until a later command, so they can be held again at once.
void release_files(context& on, const file_owner& owner);
/// Releases what a task that is being purged holds.
void release_task_files(context& on, task_id id, const v1::TaskStatus& status);

/// Call after put_result(). Adds `files` to the task's result and holds them, in place of the files of an earlier
/// result. Does not store the status.
void put_result_files(context& on, task_id id, v1::TaskStatus& status,
                      const google::protobuf::RepeatedPtrField<v1::NamedFile>& files);

/// Records that the task has made the tree, unless another one made it first.
void note_maker(context& on, task_id id, const v1::TaskStatus& status, const std::string& hash);

}  // namespace hive::core
