#pragma once

#include <string>

#include "core/state/machine_state.hpp"
#include "core/validation/text_rules.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Names a step in a refusal by its position in the plan's document, as in "steps[7].". A command has only a part of
/// the steps, sorted by their needs.
inline std::string refused_step_path(const v1::PlannedStep& planned) {
  return "steps" + index_path(planned.step().position()) + ".";
}

}  // namespace hive::core
