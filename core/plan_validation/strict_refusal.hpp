#pragma once

#include <string>
#include <utility>

#include "base/result.hpp"

namespace hive::core {

/// The error that a strict plan gets in place of a warning. docs/reference/plan-file.md lists these warnings. The list
/// is closed: a strict plan that one release accepts must be accepted by all later ones.
inline error strict_refusal(std::string problem, std::string field) {
  return {errc::invalid_argument, std::move(problem) + " (an error because the plan is strict)", std::move(field)};
}

}  // namespace hive::core
