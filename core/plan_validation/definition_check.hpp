#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

/// Checks of stored definitions, and of the calls that start them.
namespace hive::core {

inline constexpr int definition_steps_max = 10'000;
/// The limit for a definition's document, and for its source. A response holds both.
inline constexpr std::size_t definition_bytes_max = 1'000'000;
/// Schedules and durable functions create a plan in one command, which bounds its size.
inline constexpr int called_steps_max = 1'000;

/// invalid_argument in the field "name" for a name that a URL or NAME@VERSION cannot carry.
result<void> check_definition_name(std::string_view name, const core_limits& limits);

/// Checks the sizes of a definition, and that its document has neither arguments nor targets.
result<void> check_definition_document(const v1::PlanDocument& document, std::string_view source);

/// Whether defining `other` after `one` changes nothing.
inline bool is_same_document(const v1::PlanDocument& one, const v1::PlanDocument& other) {
  return one.SerializeAsString() == other.SerializeAsString();
}

/// Gives a definition's document the arguments of a call.
void set_call_arguments(const v1::DefinitionCall& call, v1::PlanDocument& document);

/// The values of all parameters, if one command can start the definition with this call.
result<plan_arguments> resolve_call(const v1::StoredDefinition& stored, const v1::DefinitionCall& call,
                                    const core_limits& limits);

}  // namespace hive::core
