#pragma once

#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <string>

#include "client/worker.hpp"
#include "tests/client/fake_node.hpp"

/// For tests of a worker against a fake node.
namespace hive::test::worker_script {

inline worker_options options_for(const fake_node& node) {
  worker_options options;
  options.name = "w";
  options.slots = 2;
  options.connection = node.client_settings();
  return options;
}

inline v1::TaskAssignment assignment_of(std::uint64_t task, std::uint64_t session, const std::string& type = "echo") {
  v1::TaskAssignment assignment;
  assignment.set_task_id(task);
  assignment.set_attempt(1);
  assignment.set_session(session);
  assignment.set_journal_level(23);
  assignment.mutable_spec()->set_type(type);
  assignment.mutable_spec()->set_payload("hello");
  return assignment;
}

/// The reports of one kind, in order, or nullptr.
inline const v1::TaskReport* find_report(const node_script& script, std::uint64_t task, v1::TaskReport::BodyCase body) {
  for (const auto& message : script.reports) {
    for (const auto& report : message.reports()) {
      if (report.task_id() == task && report.body_case() == body) return &report;
    }
  }
  return nullptr;
}

inline bool wait_report(fake_node& node, std::uint64_t task, v1::TaskReport::BodyCase body) {
  return node.script().wait_for([&] { return find_report(node.script(), task, body) != nullptr; });
}

/// A handler that runs until it is told to go on or is canceled.
struct handler_gate {
  std::mutex mutex;
  std::condition_variable_any changed;
  bool is_open = false;
  std::promise<void> entered;
  std::promise<bool> left;  // canceled?

  task_outcome pass(task_context& task) {
    entered.set_value();
    std::unique_lock lock(mutex);
    const bool opened =
        changed.wait_for(lock, task.cancel_token(), std::chrono::seconds{20}, [this] { return is_open; });
    left.set_value(task.is_canceled());
    if (!opened) return task_canceled{};
    return "done";
  }
  void open() {
    std::lock_guard lock(mutex);
    is_open = true;
    changed.notify_all();
  }
};

}  // namespace hive::test::worker_script
