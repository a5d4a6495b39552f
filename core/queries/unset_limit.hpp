#pragma once

#include <string>

#include "core/validation/text_rules.hpp"

namespace hive::core {

/// Ends the warning for work that names this limit, which is not set.
inline std::string unset_limit_warning(const std::string& name) {
  return "the limit " + in_quotes(name) +
         " is not set, so it limits neither concurrency nor rate; check its name, or create it with hivectl limit set";
}

}  // namespace hive::core
