#pragma once

#include "core/state/machine_state.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// The command that makes these the limits of the rules. Values above INT64_MAX become INT64_MAX.
v1::SetLimits set_limits(const core_limits& limits);

/// What SetLimits has stored, and for what it did not know then the defaults; none if it never did. Throws data_loss if
/// a row makes no sense.
struct stored_limits {
  core_limits limits;
  bool is_complete = false;
};
std::optional<stored_limits> load_limits(const table_reader& tables);

v1::Outcome apply_set_limits(context& on, const v1::SetLimits& command);

}  // namespace hive::core
