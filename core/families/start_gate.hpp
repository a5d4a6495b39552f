#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Internal to core: the last check before work starts. It holds back what lies below a canceled
/// or paused ancestor (ancestor_holds.hpp), and what its family throttles (throttling.hpp). Lives for one command.
class start_gate {
 public:
  explicit start_gate(context& on) : on_(on) {}

  /// Whether a queued task may be leased; the caller then stores its status. Otherwise it has left its queue.
  bool admits_task(task_id id, v1::TaskStatus& status);
  /// How many of `wanted` items a running array may start now. With 0, it has been held up.
  std::uint32_t admit_items(task_id id, const v1::TaskStatus& status, std::uint32_t wanted);

 private:
  bool is_in_flat_plan(const v1::TaskStatus& status);

  context& on_;
  std::uint64_t flat_plan_ = 0;  // the last plan that had no parent, and nothing pending below it
};

}  // namespace hive::core
