// Of a version that knows one level more than this one.
#include "core/state/rules_level.hpp"

const std::uint32_t hive::core::rules_level_max = rules_level_min + 2;
