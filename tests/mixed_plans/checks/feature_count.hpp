#pragma once

#include "tests/mixed_plans/simulation/world.hpp"

namespace hive::test::mixed {

/// Counts the features that have done their work, as the stored tasks show it.
void count_features(const world& on);

}  // namespace hive::test::mixed
