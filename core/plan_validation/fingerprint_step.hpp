#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/external_inputs.hpp"
#include "base/result.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/plan.pb.h"

/// Generates the step that takes the fingerprints of a plan's external inputs. It is the plan's first step. No step
/// needs it, so it is in nobody's inputs or key; core/plans/fingerprint_rules.hpp makes the others wait for it.
namespace hive::core {

inline constexpr const char* fingerprint_step_name = "hive.inputs";

/// Whether the parameter, or one of its columns, is external.
bool has_external_values(const v1::PlanParameter& parameter);

/// Adds the external inputs that the `files` of a step declare.
void add_inputs_in_files(const v1::TaskSpec& task, input_list& inputs);

/// The external inputs in `arguments`, a JSON object with values of the parameters of `head`. The generated step's
/// `payload` says which of them are listed.
input_list inputs_in_arguments(const v1::PlanDocument& head, const std::string& arguments,
                               std::string_view payload = {});

/// The lines of the generated step's payload that name the external parameters which are a whole `foreach`.
std::string listing_lines(const v1::PlanDocument& head, const std::vector<v1::PlannedStep>& steps);

/// Inserts the step before the sorted `steps` of `documents.head()`, if the plan or its sub-plans have external inputs,
/// and replaces an earlier one. Its payload lists `further` and the inputs that the documents name. Those in the
/// arguments are added when it starts. `listing` takes the place of the listing_lines() of `steps`.
result<void> add_fingerprint_step(const v1::PlanDocuments& documents, const core_limits& limits,
                                  std::vector<v1::PlannedStep>& steps, input_list further = {},
                                  std::optional<std::string> listing = {});

/// Adds `distance` to the indices of the step's needs.
void shift_needs(v1::PlanStep& step, int distance);

/// Sends a command only to workers that can check and link external inputs.
result<void> require_input_support(v1::TaskSpec& task);

}  // namespace hive::core
