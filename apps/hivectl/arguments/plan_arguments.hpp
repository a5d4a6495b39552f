#pragma once

#include <string>
#include <vector>

#include "base/result.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::hivectl {

/// Takes "name=value" for each parameter of a plan that gets one, reads the value by the parameter's type (lists and
/// objects as JSON, a parameter without a type as text), and checks all of them, as the node will.
result<void> set_parameters(const std::vector<std::string>& given, v1::PlanDocument& head);

}  // namespace hive::hivectl
