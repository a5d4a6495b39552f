#pragma once

#include <string>

#include "base/result.hpp"
#include "hive/v1/task.pb.h"

namespace hive::hivectl {

/// What the items of a task array are, as it was typed.
struct item_options {
  std::string range;      // --array
  std::string lines;      // --each-line
  std::string json_list;  // --from-json
  std::uint32_t max_parallel = 0;
  std::string max_failures;
  std::string name_by;
};

/// Nothing to do if there are none. invalid_argument with the option as field.
result<void> set_items(const item_options& options, v1::TaskSpec& spec);

}  // namespace hive::hivectl
