#pragma once

#include <optional>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

/// Finds the definitions that the conversion of older data has refused. Each function returns the refusal that a start
/// would meet, also in a sub-plan, and ignores any other mistake.
namespace hive::core {

std::optional<error> find_refusal(const table_reader& tables, const v1::BeginPlan& plan, const core_limits& limits);

std::optional<error> find_refusal(const table_reader& tables, const v1::DefinitionCall& call,
                                  const core_limits& limits);

}  // namespace hive::core
