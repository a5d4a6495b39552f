#pragma once

#include <cstdint>
#include <string_view>

namespace hive::plan_files {

/// The size of YAML once its aliases are expanded and each step has its own copy of the plan's `defaults`.
struct expanded_size {
  std::uint64_t values = 0;
  std::uint64_t bytes = 0;  // of the values, and of the path of each
};

/// Returns the expanded size of a text without building it. Throws refusal, with file and line, for invalid YAML and
/// as soon as the size is over `most`.
expanded_size measure_expansion(std::string_view text, std::string_view file_name, const expanded_size& most);

}  // namespace hive::plan_files
