#pragma once

#include <cstdint>
#include <string>

#include "tests/mixed_plans/simulation/transcript.hpp"

namespace hive::test::mixed {

struct history_result {
  transcript log;
  std::string failure;  // empty if all checks have passed
};

/// Generates plans from a seed, runs them to their end amid random actions, purges everything, and checks the node all
/// along. One history in four has external inputs.
history_result run_history(std::uint64_t seed);

}  // namespace hive::test::mixed
