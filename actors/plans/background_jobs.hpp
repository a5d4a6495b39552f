#pragma once

#include <cstddef>
#include <deque>
#include <functional>

#include <caf/error.hpp>

namespace hive {

struct plan_supervisor_state;

/// Slow work of the plan_supervisor, such as parsing a plan file. It runs on threads of its own, so that it delays
/// neither the writer nor other requests. Only the supervisor calls this.
class background_jobs {
 public:
  struct job {
    /// Runs on another thread, so it must not use the supervisor's state.
    std::function<void()> work;
    /// Runs in the supervisor afterwards. The error is set if `work` threw, or if the node stops.
    std::function<void(caf::error)> then;
  };

  [[nodiscard]] bool is_full() const { return waiting_.size() >= waiting_max; }
  /// Jobs start in the order in which they are added.
  void add(plan_supervisor_state& state, job added);

 private:
  static constexpr std::size_t running_max = 2;
  static constexpr std::size_t waiting_max = 64;

  void start_next(plan_supervisor_state& state);

  std::deque<job> waiting_;
  std::size_t running_ = 0;
};

}  // namespace hive
