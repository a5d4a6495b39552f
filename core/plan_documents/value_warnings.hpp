#pragma once

#include <string>
#include <vector>

#include "core/plan_documents/skipped_links.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// Up to ten warnings about values that only guarded steps handle as users expect: a text column that is compared with
/// a number, a file in shell code, and hidden files in `foreach`. It tries the expressions of a plan and its sub-plans
/// with the arguments and with the first item of each array, within a fixed amount of work.
std::vector<std::string> find_value_warnings(const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps,
                                             const listing_lookup& find);

}  // namespace hive::core
