#include <stdexcept>

#include "apps/hive-bench/load/load.hpp"
#include "apps/hive-bench/load/steady_writers.hpp"

namespace hive::bench {

figures run_failover(const bench_options& options, const progress& tell) {
  bench_cluster cluster{options};
  const auto connection = cluster.connect();
  latency_histogram failovers;
  latency_histogram returns;
  steady_writers writers{cluster, options};
  for (unsigned done = 0; done < options.tries; ++done) {
    tell(done, options.tries);
    writers.write();  // there is a leader, and this client knows it
    const auto killed = cluster.leader_of(*connection);
    const auto killed_at = monotonic_ns();
    cluster.node(killed).kill();
    // It is gone, so that only another one can acknowledge what is created from here on.
    writers.write();
    failovers.add(monotonic_ns() - killed_at);
    const auto started_at = monotonic_ns();
    cluster.node(killed).start();
    cluster.wait_caught_up(*connection);
    returns.add(monotonic_ns() - started_at);
  }
  figures taken;
  taken["failover_acknowledged_tasks_count"] = static_cast<double>(writers.stop_and_check());
  taken["failover_tries_count"] = static_cast<double>(failovers.count());
  add_durations(taken, "failover", failovers);
  add_durations(taken, "failover_return", returns);
  return taken;
}

}  // namespace hive::bench
