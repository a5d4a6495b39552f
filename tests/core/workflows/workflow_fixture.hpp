#pragma once

#include <string>
#include <vector>

#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

using task_ids = std::vector<std::uint64_t>;

/// A journal_fixture whose worker also runs the type "flow" as a workflow.
struct workflow_fixture : journal_fixture {
  explicit workflow_fixture(std::uint32_t level = rules_level_max) : journal_fixture(level) {
    v1::WorkerSpec made = worker.spec();
    test::add_workflow(made, "flow");
    replace_worker(made);
  }
  /// Fires the timers that are due, and leases all that can start.
  task_ids start_all() {
    tick_all();
    task_ids started;
    for (const v1::TaskAssignment& one : take()) started.push_back(one.task_id());
    return started;
  }
  static v1::TaskReport bug(const std::string& message = "KeyError: 'id'", bool is_retryable = true) {
    v1::TaskReport made;
    made.mutable_parked()->set_message(message);
    made.mutable_parked()->set_is_retryable(is_retryable);
    made.mutable_parked()->mutable_error()->set_type("KeyError");
    return made;
  }
  void restart(std::uint64_t id) {
    v1::TaskReport made;
    made.mutable_restarted();
    sent(id, made);
  }
  static v1::Command move_command(std::uint64_t id) {
    v1::Command command;
    command.mutable_move_task()->set_task_id(id);
    return command;
  }
  /// As a restart of the node or a failover does.
  void reload() { REQUIRE(rules.load(tables)); }

  [[nodiscard]] std::string explanation(std::uint64_t id) const {
    const auto why = explain_task(tables.inner, task_id{id}, now, [](worker_id) { return worker_liveness{}; });
    REQUIRE(why);
    std::string text = why->summary();
    for (const std::string& detail : why->details()) text += "\n" + detail;
    return text;
  }
};

}  // namespace hive::core
