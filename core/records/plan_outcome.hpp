#pragma once

#include <cstdint>

#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Steps that make the plan fail, so far.
std::uint32_t bad_steps(const v1::PlanStatus& plan);
/// How the plan will end, as far as that is decided; else running or paused.
v1::PlanState state_to_be(const v1::PlanStatus& plan);

}  // namespace hive::core
