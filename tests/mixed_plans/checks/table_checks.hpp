#pragma once

#include "tests/mixed_plans/simulation/world.hpp"

namespace hive::test::mixed {

/// The checker finds nothing, and no timer is set aside. Throws check_failure.
void check_tables(const simulated_node& node);

/// The queries about each task and plan answer without an error. Throws check_failure.
void check_queries(const simulated_node& node);

/// After everything was purged and has expired: the store is empty, and the tables hold only settings and totals.
/// Throws check_failure.
void check_nothing_is_left(const world& on);

}  // namespace hive::test::mixed
