#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/error.hpp"

/// What callers and workers share: the declarations of tasks and workflows, their options, and their failures.
namespace hive {

using duration = std::chrono::milliseconds;

/// How a task has ended without a result.
enum class final_state : std::uint8_t { failed, canceled, skipped };

/// An expected failure: a task, step or child has failed for good, a workflow's wait has timed out, or the run is
/// canceled. A handler or step that throws it is not retried. Programs may derive their own errors from it.
class failure : public std::runtime_error {
 public:
  explicit failure(const std::string& message, std::string error_type = {}, final_state state = final_state::failed)
      : std::runtime_error(message), error_type_(std::move(error_type)), state_(state) {}

  /// The kind of error, such as "ValueError" from a Python task. Empty if the worker has named none.
  [[nodiscard]] const std::string& error_type() const noexcept { return error_type_; }
  [[nodiscard]] final_state state() const noexcept { return state_; }

 private:
  std::string error_type_;
  final_state state_;
};

/// The options of a declaration, which apply to all its tasks. task_options explains each one.
struct task_defaults {
  std::string_view queue{};
  std::optional<std::int32_t> priority{};
  /// A call may ask for fewer attempts, but not for more.
  std::optional<std::uint32_t> max_attempts{};
  std::optional<duration> backoff{};
  std::optional<double> backoff_multiplier{};
  std::optional<duration> backoff_max{};
  std::optional<double> backoff_jitter{};
  std::optional<duration> queue_timeout{};
  std::optional<duration> run_timeout{};
  std::optional<duration> total_timeout{};
  std::optional<duration> retention{};
  std::array<std::string_view, 8> limits{};
  std::array<std::string_view, 8> resources{};
  std::array<std::string_view, 8> required_capabilities{};
};

/// Allows only one task with a key at a time.
struct unique_options {
  /// How long a task holds its key.
  enum class span : std::uint8_t {
    waiting,  // until a worker takes it; the key's tasks then run one after the other
    active,   // until it has ended
    always,   // until it is purged
  };
  /// What happens to a new task whose key is taken.
  enum class conflict : std::uint8_t {
    return_existing,  // nothing is created, and the caller gets the holder
    reject,           // call_error with already_exists
    replace,          // the holder is canceled; like `reject` if a worker has it
    restart,          // the holder is canceled, and the new task starts when it has ended
  };

  /// Each task type has its own keys. All workflows share theirs, because signals can name a run by its key.
  std::string key{};
  span lasting = span::active;
  conflict on_conflict = conflict::return_existing;
};

/// The options of one call. An option that is not set comes from the declaration, or else from the queue or the node.
/// A key that is too long for the node is replaced by its hash, as in the other SDKs.
struct task_options {
  /// A title for people, at most 256 bytes.
  std::string title{};
  std::string queue{};
  /// Higher priorities run first. Default: 0.
  std::optional<std::int32_t> priority{};
  /// The task does not start until this long after its creation.
  std::optional<duration> delay{};
  /// The task does not start before this time, by the node's clock.
  std::optional<std::chrono::system_clock::time_point> start_at{};
  /// The number of attempts including the first, 1 to 1,000. Default: the queue's, or else 10.
  std::optional<std::uint32_t> max_attempts{};
  /// The delay before the first retry. Default: 1 s.
  std::optional<duration> backoff{};
  /// The factor by which that delay grows, 1 to 100. Default: 2.
  std::optional<double> backoff_multiplier{};
  /// The longest delay before a retry. Default: 60 s.
  std::optional<duration> backoff_max{};
  /// The largest share of a delay that is taken off at random, 0 to 1.
  std::optional<double> backoff_jitter{};
  /// The longest time that one attempt may wait for a worker. For each timeout, 0 means no limit.
  std::optional<duration> queue_timeout{};
  /// The longest time that one attempt may run.
  std::optional<duration> run_timeout{};
  /// The longest time from the task's creation to its end.
  std::optional<duration> total_timeout{};
  /// How long the finished task is kept, at least 1 s.
  std::optional<duration> retention{};
  /// Up to 8 concurrency or rate limits, each "NAME", "NAME:KEY" or "NAME:KEY=UNITS". They are added to the declared
  /// ones, and replace those of the same name.
  std::vector<std::string> limits{};
  /// Calls with the same key create only one task.
  std::string idempotency_key{};
  std::optional<unique_options> unique{};
  /// The tenant that the task's run time is charged to. Tenants share the workers evenly.
  std::string fair_key{};
  /// Up to 32 labels to filter by.
  std::vector<std::pair<std::string, std::string>> labels{};
  /// Labels that the worker must have, all with the same values.
  std::vector<std::pair<std::string, std::string>> worker_selector{};
  /// What the task needs from its worker's pools, each "NAME=AMOUNT", such as "memory=4GiB" or "gpus=0.5". They are
  /// added to the declared ones, and replace those of the same name.
  std::vector<std::string> resources{};
  /// Capabilities that the worker must have, besides the declared ones.
  std::vector<std::string> required_capabilities{};
};

namespace detail {

/// A declaration without its signature.
struct declared {
  const char* type;
  bool is_workflow;
  task_defaults defaults{};
};

/// The payload of a declaration without an input.
inline constexpr const char* no_input = "{}";

/// The other SDKs send bytes without JSON if they are the whole value, and would take base64 for the content.
template <class T>
constexpr bool check_whole_value() {
  using binary = std::vector<std::byte>;
  static_assert(!std::is_same_v<T, binary> && !std::is_same_v<T, std::optional<binary>>,
                "put bytes into a struct: they cannot be a whole input or result");
  return true;
}

}  // namespace detail

/// Use it through `task` and `workflow` below.
template <class Signature, bool IsWorkflow>
struct declaration {
  static_assert(std::is_function_v<Signature>, "declare a signature, as in hive::task<result(input)>");
  static_assert(!std::is_function_v<Signature>, "a task takes at most one input: put the parameters into a struct");
};

template <class Out, class In, bool IsWorkflow>
struct declaration<Out(In), IsWorkflow> : detail::declared {
  static_assert(std::is_object_v<In> && !std::is_reference_v<Out>, "declare the input and the result without '&'");
  static_assert(detail::check_whole_value<In>() && detail::check_whole_value<Out>());
  using input = In;
  using output = Out;

  constexpr explicit declaration(const char* name, const task_defaults& options = {})
      : detail::declared{name, IsWorkflow, options} {}
};

template <class Out, bool IsWorkflow>
struct declaration<Out(), IsWorkflow> : detail::declared {
  static_assert(!std::is_reference_v<Out>, "declare the result without '&'");
  static_assert(detail::check_whole_value<Out>());
  using input = void;
  using output = Out;

  constexpr explicit declaration(const char* name, const task_defaults& options = {})
      : detail::declared{name, IsWorkflow, options} {}
};

/// Declares a task: its type's name, its signature and its default options. Put it into a header that callers and
/// workers share. The signature is `Out(In)` or `Out()`, and `Out` may be void. A declaration does not copy its texts.
///
///     inline constexpr hive::task<receipt(parcel)> ship{"shop.ship", {.queue = "post", .max_attempts = 5}};
template <class Signature>
using task = declaration<Signature, false>;

/// Declares a workflow in the same way.
template <class Signature>
using workflow = declaration<Signature, true>;

}  // namespace hive
