#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

inline constexpr std::uint64_t apply_set_bytes_max = 128;

/// Checks the name of a set of `hivectl apply --set`. An empty name stands for no set.
inline result<void> check_apply_set(std::string_view name, const char* field) {
  return name.empty() ? result<void>{} : check_name(name, apply_set_bytes_max, field);
}

}  // namespace hive::core
