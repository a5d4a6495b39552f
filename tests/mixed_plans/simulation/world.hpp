#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "tests/mixed_plans/generation/plan_generator.hpp"
#include "tests/mixed_plans/generation/value_generator.hpp"
#include "tests/mixed_plans/simulation/node_front.hpp"
#include "tests/mixed_plans/simulation/simulated_file_store.hpp"

namespace hive::test::mixed {

/// The type of the tasks that the operator leaves alone.
constexpr std::string_view canary_type = "canary";

/// What the workers, the operator and the checks of one history share.
struct world {
  world(std::uint64_t seed, transcript& to);

  /// A value for a result, a payload or a signal. The files that it names are uploaded.
  std::string value(shape wanted);
  /// A task or an array that belongs to no plan.
  v1::TaskSpec task();

  dice random;
  transcript& log;
  simulated_node node;
  node_front front;
  simulated_file_store store;
  plan_materials materials;
};

/// For the transcript.
std::string describe_task(v1::TaskSpec spec);

}  // namespace hive::test::mixed
