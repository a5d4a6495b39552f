#pragma once

#include <string>
#include <vector>

#include "base/result.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::hivectl {

/// A parameter's value that is JSON already.
struct typed_argument {
  std::string name;
  std::string json;
  std::vector<std::string> number_spellings;
};

/// Takes "name=value" for each parameter of a plan that gets one, reads the value by the parameter's type (lists and
/// objects as JSON, a parameter without a type as text), and checks all of them, as the node will.
result<void> set_parameters(const std::vector<std::string>& given, v1::PlanDocument& head,
                            const std::vector<typed_argument>& typed = {});

}  // namespace hive::hivectl
