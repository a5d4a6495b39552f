#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

/// Internal to core: the seeds of step keys (docs/internals/runs.md).
///
/// A task that a client creates gets the random seed of its command. Whatever a task or schedule creates gets a seed
/// that follows from its owner's, so that the same work has the same keys when it is done again after a restore.
namespace hive::core {

/// Another seed for each number. It looks random, but hides nothing. A seed that is not set stays so.
inline task_seed derive_seed(task_seed seed, std::uint64_t number) {
  if (!seed.is_set()) return {};
  const auto mix = [](std::uint64_t word) {  // SplitMix64's finalizer, which is a bijection
    word = (word ^ (word >> 30U)) * 0xBF58476D1CE4E5B9ULL;
    word = (word ^ (word >> 27U)) * 0x94D049BB133111EBULL;
    return word ^ (word >> 31U);
  };
  const std::uint64_t high = mix(seed.high + (seed.low + 1ULL) * 0x9E3779B97F4A7C15ULL + number);
  return {high, seed.low + static_cast<std::uint32_t>(mix(high) >> 32U)};
}

/// The seed of the task, plan or step that is being created.
inline task_seed new_seed(const context& on, const v1::TaskSpec& spec) {
  return spec.plan_id() == 0 ? on.seed : derive_seed(on.seed, spec.step_index());
}

/// The seed of a new item. An array that a plan's retry creates again has other ones.
inline task_seed item_seed(const v1::TaskStatus& array, std::uint32_t index) {
  return derive_seed(seed_of(array), std::uint64_t{array.rerun().count()} << 32U | index);
}

/// The seed of the child that a record starts. A child that is called again after a retry or restart has another one,
/// and so has one with other arguments.
task_seed child_seed(const v1::TaskStatus& parent, const v1::JournalRecord& record);

/// While it exists, new tasks and plans take their seeds from `seed`. If that is not set, because their owner has none,
/// they take them from the command's.
class seeding {
 public:
  seeding(context& on, task_seed seed) : on_(on), earlier_(on.seed) {
    on.seed = seed.is_set() ? seed : derive_seed(derive_seed(on.seed, on.state.meta.next_task), 0);
  }
  seeding(const seeding&) = delete;
  seeding& operator=(const seeding&) = delete;
  seeding(seeding&&) = delete;
  seeding& operator=(seeding&&) = delete;
  ~seeding() { on_.seed = earlier_; }

 private:
  context& on_;
  task_seed earlier_;
};

}  // namespace hive::core
