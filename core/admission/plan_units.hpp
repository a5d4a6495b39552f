#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: steps that name a limit which their plan holds.
///
/// Such steps use the plan's units first and take only the rest from the key (see
/// signature_table::loan).
namespace hive::core {

using limit_uses = google::protobuf::RepeatedPtrField<v1::LimitUse>;

/// Raises the units in `held` to what the step asks of the same keys. Every step can then run on its plan's units, so
/// plans cannot wait for each other's. True if `held` has changed.
bool cover_step(const context& on, limit_uses& held, const v1::TaskSpec& step);

/// invalid_argument if a step needs units of a limit's total that its plan, or other runs of it, may hold to their end.
/// Keys that are templates pass.
std::optional<error> check_step_units(const context& on, const limit_uses& held, const v1::TaskSpec& step,
                                      const field_path& path);
/// The same for each step of a part of a plan.
std::optional<error> check_part_units(const context& on, const limit_uses& held,
                                      const google::protobuf::RepeatedPtrField<v1::PlannedStep>& steps);

/// Removes the limits that enclosing plans hold from those that a sub-plan or one of its steps asks for.
void leave_out_outer_limits(const v1::PlanSpec& plan, google::protobuf::RepeatedPtrField<v1::LimitUse>& asked);

}  // namespace hive::core
