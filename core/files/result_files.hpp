#pragma once

#include <string>
#include <string_view>

#include "core/records/file_rows.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the files in a task's result.
namespace hive::core {

/// Call after put_result(). Adds `files` to the task's result, in place of the files of an earlier
/// result. Does not store the status.
void put_result_files(context& on, task_id id, v1::TaskStatus& status,
                      const google::protobuf::RepeatedPtrField<v1::NamedFile>& files);

/// Records that the task has made the tree, unless another one made it first.
void note_maker(context& on, task_id id, const v1::TaskStatus& status, const std::string& hash);

}  // namespace hive::core
