#include "core/state/rules_level.hpp"

const std::uint32_t hive::core::rules_level_max = level_23;
