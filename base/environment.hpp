#pragma once

#include <cstdlib>
#include <string_view>

namespace hive {

/// The value of an environment variable; empty if it is not set.
inline std::string_view variable_text(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

}  // namespace hive
