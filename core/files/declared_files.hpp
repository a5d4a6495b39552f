#pragma once

#include <optional>
#include <string>

#include "base/result.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the check that declared inputs and outputs name stored files. Later rules read their listings.
/// A {"$file": ...} in a payload, result or signal is not declared, and may name anything.
namespace hive::core {

/// The stored file with this hash. not_found, with `field`, if there is none.
result<v1::FileRef> find_declared_file(const context& on, const std::string& hash, const std::string& field);

/// For a reference in a request, whose sender can upload the file again: invalid_argument unless the file is stored
/// with all its pieces and has that size.
std::optional<error> check_whole_file(const context& on, const v1::FileRef& file, const std::string& field);

/// Checks the named outputs in `files`, and adds all to the task's result as put_result_files() does. An error has the
/// field "outputs.NAME", and nothing was stored.
result<void> store_outputs(context& on, task_id id, v1::TaskStatus& status,
                           google::protobuf::RepeatedPtrField<v1::NamedFile> files);

/// Checks the inputs of a step that is about to start, except those that a template names. An error has the field
/// "files.PATH".
result<void> check_step_inputs(const context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
