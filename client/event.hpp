#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

/// The cluster's events, in standard types. docs/reference/events.md lists their names and fields.
namespace hive {

/// One entry of the event log. A member that does not apply to the event is empty or 0.
struct event {
  /// The position in the log, which never repeats. Pass it as event_options::after to continue behind this event.
  std::uint64_t seq = 0;
  std::chrono::system_clock::time_point time{};
  /// Such as "task.completed".
  std::string name{};
  /// Who asked for the change, such as "token ci". Empty if the cluster acted by itself.
  std::string by{};
  std::string task_id{};
  /// The task's type.
  std::string type{};
  /// The state of the task, plan or worker after the change, such as "completed".
  std::string state{};
  std::uint32_t attempt = 0;
  /// The error, the progress text or the reason.
  std::string message{};
  /// Every field of the event that is set, by its name in the reference, such as "plan_id", "queue" or "data". Ids and
  /// states are text as in the HTTP API, numbers are decimal, and users' data is unchanged.
  std::map<std::string, std::string, std::less<>> fields{};
};

/// Which events a subscription gets, and where it starts. An event must match every list that is not empty.
struct event_options {
  /// A name that ends in a star is a prefix, as in "task.*". A likely misspelling is logged as a warning.
  std::vector<std::string> names{};
  std::vector<std::string> task_types{};
  std::vector<std::string> task_ids{};
  /// Selects the events of these plans and of their steps.
  std::vector<std::string> plan_ids{};
  std::vector<std::string> worker_ids{};
  /// Selects published events by their subject.
  std::vector<std::string> subjects{};
  /// Starts behind the event with this `seq`; 0 is the start of the stored log. Default: from now on.
  std::optional<std::uint64_t> after{};
  /// The most events that are delivered but not yet acknowledged, 1 to 10,000.
  std::uint32_t window = 1'000;
};

}  // namespace hive
