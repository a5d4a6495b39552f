#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/validation/field_path.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

constexpr std::uint64_t source_hash_bytes_max = 128;
constexpr int spec_files_max = 1'000;
constexpr int input_files_max = 256;
constexpr int outputs_max = 32;

/// Checks a spec's files, input_files, outputs and cache, and sorts them. invalid_argument names the field.
result<void> normalize_file_fields(v1::TaskSpec& spec, const field_path& path);
/// Checks the path or pattern of an output, which has no expressions left, and drops a leading "./" and a final "/".
result<void> normalize_output_path(std::string& path, bool is_glob, const std::string& field);
/// Refuses files and a cache on a step that cannot use them.
result<void> check_step_files(const v1::PlanStepSpec& step);
/// Why an expression cannot name steps.STEP.files[.NAME]; empty if it can. `declared`: null if the step has no outputs.
std::string output_fault(const std::vector<std::string>& reference, const std::vector<std::string>* declared);

/// Whether the task can have a link to this location among its input files.
result<void> check_external_link(const v1::TaskSpec& task, const std::string& location, const std::string& field);

}  // namespace hive::core
