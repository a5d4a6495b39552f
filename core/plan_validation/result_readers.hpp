#pragma once

#include <string>

#include "base/item_only.hpp"
#include "base/markers.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Whether the task may read the results of its needs without a template. Cache keys depend on this, so a change needs
/// a rules level.
inline bool may_read_results(const v1::TaskSpec& task) {
  return task.type() != "process" || may_have_markers(task) ||
         task.payload().find("HIVE_INPUTS_") != std::string::npos ||
         task.cache().source_hash().starts_with(whole_list_prefix);
}

}  // namespace hive::core
