#pragma once

#include <filesystem>
#include <string>

#include "apps/hivectl/files/local_files.hpp"
#include "base/packed_plan.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::hivectl {

/// Where a parameter's value was written, and where it goes.
struct value_origin {
  std::filesystem::path folder;  // relative paths start here
  bool is_for_schedule = false;  // a schedule evaluates templates in its arguments, so a sheet's text is escaped
};

/// Replaces the paths in a parameter's value by what they stand for, and adds their files to `files`:
/// - "@PATH" is a sample sheet for a list, and a file for an object;
/// - it is also a file for a parameter without a type that a step names in `files`, which then gets the type object;
/// - for any other parameter it stays text, with a warning if there is such a file;
/// - in a list of records, the text in a file column is a path.
result<void> resolve_file_values(const packed_plan& plan, v1::PlanParameter& parameter, const value_origin& origin,
                                 local_files& files, plan_files::json& value);

}  // namespace hive::hivectl
