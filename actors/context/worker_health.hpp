#pragma once

#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "base/ids.hpp"

namespace hive {

/// What a worker's last heartbeat said about its hung handlers. It lasts as long as the session, and is not in the log.
struct worker_health {
  /// Hung attempts that give their slots back, once the node has ended them.
  std::set<std::pair<task_id, attempt>> slotless;
  std::multiset<std::tuple<task_id, attempt, std::string>> hung_steps;
  bool is_blocked = false;  // the worker is alive, but can start nothing

  friend bool operator==(const worker_health&, const worker_health&) = default;
};

/// Null for a worker that reports no trouble.
using worker_health_ptr = std::shared_ptr<const worker_health>;

}  // namespace hive
