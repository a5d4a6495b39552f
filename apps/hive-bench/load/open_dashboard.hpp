#pragma once

#include <atomic>
#include <cstdint>

#include "apps/hive-bench/latency_histogram.hpp"
#include "apps/hive-bench/load/background.hpp"

namespace hive::bench {

/// Sends the requests of a browser that shows the dashboard's overview, on a thread of its own. They are those of
/// dashboard/src/api/live.ts, pages/overview.tsx and overview/.
class open_dashboard {
 public:
  explicit open_dashboard(std::uint16_t http_port);
  ~open_dashboard() { is_closed_ = true; }
  open_dashboard(const open_dashboard&) = delete;
  open_dashboard& operator=(const open_dashboard&) = delete;

  /// Throws std::runtime_error if a request has failed.
  void check();
  /// Takes up to 2 s, and throws like check(). Returns how long each refresh of the page took.
  latency_histogram close();

 private:
  void watch(std::uint16_t http_port);

  std::atomic<bool> is_closed_{false};
  latency_histogram refreshes_;
  background thread_;  // last: it uses the others
};

}  // namespace hive::bench
