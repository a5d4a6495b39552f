#pragma once

#include <cstdint>
#include <map>

#include "tests/mixed_plans/simulation/world.hpp"

namespace hive::test::mixed {

/// Another client's tasks with a delay, and their own worker. Throws check_failure if one does not run on time.
class canary {
 public:
  explicit canary(world& on);

  /// Creates one more such task.
  void release();
  /// Runs those that are ready, and checks that no other is overdue.
  void check();
  /// Waits for the last one, and stops the worker.
  void finish();

 private:
  world& on_;
  v1::Worker worker_;
  std::map<std::uint64_t, std::int64_t> due_unix_ms_;  // by task
};

}  // namespace hive::test::mixed
