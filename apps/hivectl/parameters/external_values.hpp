#pragma once

#include <filesystem>

#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::hivectl {

/// Makes the paths in an external parameter, or in the external columns of a list, absolute. A relative path starts at
/// `folder`, where the file with the value lies, if it exists there, and otherwise at the current folder. Fails if it
/// names two different files.
result<void> resolve_external_values(const v1::PlanParameter& parameter, const std::filesystem::path& folder,
                                     plan_files::json& value);

/// Warns of each parameter and column that gives cached steps a file's path as text.
void warn_of_paths_as_text(const packed_plan& plan);

/// Fails if `output_dir` is in one of the plan's external folders, so that the next run would read the results.
/// Empty means no folder.
result<void> check_output_dir_is_no_input(const std::string& output_dir, const packed_plan& plan);

}  // namespace hive::hivectl
