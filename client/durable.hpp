#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

/// The types that a workflow's context shares with the replayer.
namespace hive::durable {

class replayer;

/// Unwinds a workflow that cannot go on in this attempt. It is no std::exception; rethrow it from `catch (...)`.
/// A loop that keeps swallowing it parks the run, and loses its thread.
struct suspended {};

struct approval_options {
  std::string prompt{};                  // shown to the approver
  std::vector<std::string> by{};         // who may answer; empty: whoever may change the task
  std::chrono::milliseconds timeout{0};  // 0: none
};

/// The outcome of an approval.
struct answer {
  bool is_approved = false;
  bool is_timed_out = false;
  std::string message;
  std::string data;  // JSON; empty if there is none
  std::string by;

  explicit operator bool() const { return is_approved; }
};

/// A call, sleep, signal or approval that has been started. Valid until the handler returns.
class handle {
 public:
  handle(replayer& owner, std::size_t place) : owner_(&owner), place_(place) {}

 private:
  friend class replayer;
  replayer* owner_;
  std::size_t place_;
};

}  // namespace hive::durable
