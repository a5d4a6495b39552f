#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

/// The types of durable functions. The calls are members of task_context.
namespace hive::durable {

class replayer;

/// Unwinds a handler that cannot go on in this attempt. It is no std::exception; rethrow it from `catch (...)`.
/// A loop that keeps swallowing it parks the run, and loses its thread. It is never thrown while another exception
/// unwinds: a call from a destructor then does nothing, and returns an empty value.
struct suspended {};

/// Thrown once, by the journal call that a cancel of the task reaches. Later calls work, so the handler can undo
/// things.
class canceled : public std::runtime_error {
 public:
  canceled() : std::runtime_error("the task was canceled") {}
};

/// A recorded failure. If the handler lets it pass, the task fails without another attempt.
class entry_failed : public std::runtime_error {
 public:
  entry_failed(const std::string& message, std::string entry, std::string error_type)
      : std::runtime_error(message), entry_(std::move(entry)), error_type_(std::move(error_type)) {}
  /// The name and count, such as "charge#2".
  [[nodiscard]] const std::string& entry() const { return entry_; }
  /// The class of the exception, if the failure had one.
  [[nodiscard]] const std::string& error_type() const { return error_type_; }

 private:
  std::string entry_;
  std::string error_type_;
};

/// A step has failed its last try.
class step_failed : public entry_failed {
 public:
  using entry_failed::entry_failed;
};

/// A child was refused, has failed or was canceled.
class call_failed : public entry_failed {
 public:
  using entry_failed::entry_failed;
};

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

struct call_options {
  bool detach = false;  // the child goes on when its parent ends
};

/// A call, sleep, signal or approval that has been started. Valid until the handler returns.
class handle {
 public:
  handle(replayer& owner, std::size_t place) : owner_(&owner), place_(place) {}

  /// Waits for the value: a child's result, or a signal's payload. It is empty for a sleep and after a timeout.
  /// Throws as the blocking call does.
  std::string get() const;  // NOLINT(modernize-use-nodiscard): callers may only want to wait
  /// Waits for the outcome of an approval.
  [[nodiscard]] durable::answer answer() const;

 private:
  friend class replayer;
  replayer* owner_;
  std::size_t place_;
};

}  // namespace hive::durable
