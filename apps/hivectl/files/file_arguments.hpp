#pragma once

#include <functional>
#include <string>
#include <vector>

#include "apps/hivectl/session.hpp"
#include "base/packed_plan.hpp"
#include "client/files.hpp"

namespace hive::hivectl {

/// Options that draw a progress bar on a terminal, and say once why a transfer waits.
transfer_options shown_transfer();

/// A task by its id, or a step as PLAN/STEP.
result<v1::Task> find_task(client& connection, const std::string& text);
/// The hash of a tree that is given as HASH, {"$file": HASH}, TASK/OUTPUT or PLAN/STEP/OUTPUT.
result<std::string> find_tree(client& connection, const std::string& text);

/// Gives the reference to a local file. In a dry run it uploads nothing.
using file_uploader = std::function<result<v1::FileRef>(const std::string& path)>;
/// Connects when the first file is uploaded.
file_uploader uploader_of(session& context, bool is_dry_run);
file_uploader uploader_of(const client& connection, bool is_dry_run);

/// Uploads the file of each NAME=@PATH in `given`, and puts its reference there. That applies to parameters of type
/// object, and to those without a type that a step of `plan` names in `files`: for all others, "@PATH" is plain text.
result<void> upload_file_parameters(const file_uploader& upload, std::vector<std::string>& given, packed_plan& plan);
inline result<void> upload_file_parameters(session& context, std::vector<std::string>& given, packed_plan& plan,
                                           bool is_dry_run) {
  return upload_file_parameters(uploader_of(context, is_dry_run), given, plan);
}

/// Adds --no-cache [STEP]. Without a step, `steps` gets "*".
void add_no_cache_option(CLI::App& command, std::vector<std::string>& steps);
/// Refuses a name that is not that of a step with a cache or a sub-plan.
result<void> set_no_cache(const std::vector<std::string>& steps, packed_plan& plan);

}  // namespace hive::hivectl
