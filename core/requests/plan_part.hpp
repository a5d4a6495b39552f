#pragma once

#include <cstdint>
#include <optional>

#include "core/state/machine_state.hpp"

namespace hive::core {

using step_list = google::protobuf::RepeatedPtrField<v1::PlannedStep>;

/// Where a part of a plan's steps goes.
struct arrival {
  plan_id plan;  // not set: no step has arrived
  std::uint32_t first_index = 0;
  std::uint32_t step_count = 0;  // of the whole plan
  std::uint64_t edges_left = 0;
  std::uint32_t first_finally = 0;  // step_count: no `finally` step has arrived
};

/// Everything that the state machine relies on; the validator has checked more, but a command is not trusted.
std::optional<error> check_part(const context& on, const arrival& to, const step_list& steps);

/// permission_denied for a step whose fixed type or queue is outside the plan's scope.
std::optional<error> check_part_scope(const v1::PlanSpec& plan, const step_list& steps);

}  // namespace hive::core
