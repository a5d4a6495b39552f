#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tests/mixed_plans/simulation/world.hpp"

namespace hive::test::mixed {

/// Submits plans, and interferes with them at random moments. The methods that return a bool say whether the node has
/// accepted the change.
class simulated_operator {
 public:
  /// Sets the limits and the queue, and stores some definitions.
  explicit simulated_operator(world& on);

  /// Submits a plan file, runs a definition, or creates a task.
  void submit();
  /// Cancels, pauses, retries, reruns, purges or answers something.
  void interfere();

  bool control_plan(std::uint64_t plan, v1::ControlPlan::Action action);
  bool cancel_task(std::uint64_t task);
  bool retry_task(std::uint64_t task);
  bool purge(std::uint64_t task);
  bool signal(std::uint64_t task);
  bool answer_step(std::uint64_t step);
  bool answer_function(std::uint64_t task, const std::string& approval);
  /// Each returns false if there was nothing to change.
  bool set_queue_paused(bool is_paused);
  bool set_label_held(bool is_held);
  bool lift_limits();

  void drop_cache();
  void delete_definitions();

 private:
  using task_filter = std::function<bool(const v1::TaskStatus&)>;
  using task_action = std::function<void(std::uint64_t)>;

  /// Counts the action under its name if it succeeds.
  bool send(const std::string& name, v1::Command command, const std::string& subject);
  /// Calls `act` for a random task that passes the filter, or now and then for any task.
  void with_task(const task_filter& filter, const task_action& act);
  void interfere_with_plan();
  void interfere_with_task();
  void answer_something();
  void change_settings();
  void set_limit(std::uint32_t max_running);
  void define(std::size_t index);
  void rerun_plan(std::uint64_t plan);
  void resolve(std::uint64_t task);
  void change_in_bulk();

  world& on_;
  int reruns_left_ = 4;
  bool is_queue_paused_ = false;
  bool is_label_held_ = false;
  bool are_limits_lifted_ = false;
};

}  // namespace hive::test::mixed
