#pragma once

#include <functional>
#include <set>
#include <string>

namespace hive {

/// What makes a worker session that of an app. A hive::worker has none.
struct app_rules {
  using type_set = std::set<std::string, std::less<>>;

  type_set workflows;
  type_set deferred;  // their attempts end by worker_session::complete()
  std::string version;
  bool replays_always = false;
  bool owns_process = false;  // the process ends with the worker, and with it the hung threads
};

}  // namespace hive
