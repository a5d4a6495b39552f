#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/result.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// The task type of a step that runs a sub-plan. No worker gets it.
inline constexpr const char* sub_plan_type = "plan.child";

/// How many plans may enclose a sub-plan.
inline constexpr std::uint32_t sub_plan_depth_max = 16;
/// The bounds of all the different documents that an outermost plan runs as sub-plans, at any depth.
inline constexpr int sub_plan_documents_max = 1'000;
inline constexpr std::uint64_t sub_plan_bytes_max = 4U << 20U;
/// How many items of one step run their sub-plans at a time.
inline constexpr std::uint32_t sub_plan_items_max = 1'000;

error sub_plans_too_deep(std::string field);
/// invalid_argument if so many documents, or so many bytes of them, exceed the bounds above.
std::optional<error> check_document_bounds(int count, std::uint64_t bytes);

/// Checks a step with a sub-plan, apart from the sub-plan's document, and gives it its type and its single attempt.
std::optional<error> check_sub_plan_step(v1::PlanStepSpec& step);

/// Checks the number and the names of a plan's `outputs`.
std::optional<error> check_plan_outputs(const v1::PlanDocument& document, const core_limits& limits);

/// Checks the payload of a step against the parameters of its sub-plan, as far as it has no templates. A secret may
/// be passed only to a secret parameter, and such a parameter takes only a secret or a fixed reference.
std::optional<error> check_sub_plan_arguments(const std::string& payload, const v1::PlanDocument& caller,
                                              const v1::PlanDocument& sub_plan, const core_limits& limits);

/// The document with all its parameters optional.
v1::PlanDocument without_required_parameters(v1::PlanDocument document);

}  // namespace hive::core
