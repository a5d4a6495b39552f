#include "apps/hive-bench/load/open_dashboard.hpp"

#include <array>
#include <string>

#include "apps/hive-bench/load/http_client.hpp"
#include "apps/hive-bench/nodes/child.hpp"

namespace hive::bench {
namespace {

constexpr std::array opening_requests{"/whoami", "/status?activity_periods=180", "/cluster"};
constexpr auto status_stream = "/events?with_status=true&name=worker.lost&name=queue.*&name=hold.*&name=token.*";
/// The page repeats these with each status in the stream, which comes every two seconds.
constexpr std::array refresh_requests{
    "/tasks?newest_first=true&limit=6",
    "/tasks?waits_for_approval=true&state=blocked,leased,running&limit=6",
    "/demand?with_unmatched=true",
    "/holds?limit=6",
    "/plans?state=failed&finished_after=24h&limit=50",
    "/tasks?state=failed&finished_after=1h&newest_first=true&with_error_groups=true&limit=1"};
/// The table of task types is read every four seconds.
constexpr auto types_request = "/type-stats?period_ms=900000";
constexpr std::uint64_t refreshes_per_types = 2;
/// After 15 minutes, the charts show the last hour, and read it every ten seconds.
constexpr auto history_request = "/status?activity_periods=120&activity_period_ms=30000";
constexpr std::uint64_t refreshes_before_history = 450;
constexpr std::uint64_t refreshes_per_history = 5;

}  // namespace

open_dashboard::open_dashboard(std::uint16_t http_port) : thread_([this, http_port] { watch(http_port); }) {}

void open_dashboard::watch(std::uint16_t http_port) {
  http_client requests{http_port};
  for (const char* const path : opening_requests) requests.ask("GET", path);
  http_client stream{http_port};
  stream.open_stream(status_stream);
  do {
    const auto start = monotonic_ns();
    for (const char* const path : refresh_requests) requests.ask("GET", path);
    if (refreshes_.count() % refreshes_per_types == 0) requests.ask("GET", types_request);
    if (refreshes_.count() >= refreshes_before_history && refreshes_.count() % refreshes_per_history == 0)
      requests.ask("GET", history_request);
    refreshes_.add(monotonic_ns() - start);
    while (!is_closed_ && stream.read_stream().find("event: status") == std::string::npos) {
    }
  } while (!is_closed_);
}

void open_dashboard::check() {
  if (thread_.is_over()) thread_.finish();
}

latency_histogram open_dashboard::close() {
  is_closed_ = true;
  thread_.finish();
  return refreshes_;
}

}  // namespace hive::bench
