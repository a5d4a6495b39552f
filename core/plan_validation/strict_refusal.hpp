#pragma once

#include <string>
#include <utility>

#include "base/result.hpp"

namespace hive::core {

/// The error for a mistake that could give a wrong result. docs/reference/plan-file.md lists these mistakes.
inline error strict_refusal(std::string problem, std::string field) {
  return {errc::invalid_argument, std::move(problem) + " (an error because the plan is strict)", std::move(field)};
}

}  // namespace hive::core
