#pragma once

#include <map>
#include <string>

#include "base/result.hpp"
#include "hive/v1/plan.pb.h"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::hivectl {

using parameter_values = std::map<std::string, plan_files::json>;

/// Reads a YAML or JSON mapping with values for the parameters of `head`, and leaves out those that are null. A scalar
/// for a parameter with a type is returned as the text that the file has. Errors name the file and line.
result<parameter_values> read_parameter_file(const std::string& path, const v1::PlanDocument& head);

}  // namespace hive::hivectl
