#include <algorithm>
#include <thread>

#include "apps/hive-bench/load/http_client.hpp"
#include "apps/hive-bench/load/load.hpp"
#include "metrics/names.hpp"

namespace hive::bench {
namespace {

using namespace std::chrono_literals;
using std::chrono::steady_clock;

constexpr std::uint64_t probe_tasks = 50'000;
constexpr std::uint64_t probe_dispatches = 1'000;

// The lifecycle rate and the dispatch latency of the node as it is now.
void probe(bench_cluster& cluster, const bench_options& options, const std::string& name, figures& taken,
           const progress& tell) {
  // A small run gets small probes.
  const auto tasks = std::min(probe_tasks, options.count);
  const auto dispatches = std::min(probe_dispatches, options.count);
  cluster.start_workers(options.workers, options.slots);
  run_load(cluster, options, std::max<std::uint64_t>(tasks / 10, 1), false, tell);
  taken[name + "_lifecycle_tasks_per_second"] = run_load(cluster, options, tasks, false, tell).tasks_per_second();
  const auto connection = cluster.connect(options.is_coalescing);
  const auto samples = measure_dispatch(*connection, options.payload_bytes, [&](std::uint64_t done) {
    tell(done, dispatches);
    return done >= dispatches;
  });
  add_latencies(taken, name + "_dispatch_latency", samples);
  cluster.stop_workers();
}

// The node's used bytes after its next checkpoint. Before that, they include an estimate for the rows in memory.
std::uint64_t checkpointed_bytes(const bench_node& node) {
  std::string page;
  const auto value_of = [&page](const metrics::names::metric& metric) {
    const std::string head = '\n' + std::string{metric.name} + ' ';
    const std::size_t at = page.find(head);
    if (at == std::string::npos) throw std::runtime_error("a node's /metrics lacks " + std::string{metric.name});
    return static_cast<std::uint64_t>(std::stod(page.substr(at + head.size())));
  };
  const auto is_written = [&] {
    std::this_thread::sleep_for(100ms);  // asking costs the node time too
    page = http_client{node.metrics_port()}.ask_at("GET", "/metrics");
    return value_of(metrics::names::storage_recent) == 0;
  };
  if (!poll_until(is_written, 1min)) throw std::runtime_error("a node wrote no checkpoint within a minute");
  return value_of(metrics::names::storage_used);
}

// Pages in use, of all nodes together, once all that was committed stands in them.
std::uint64_t storage_bytes(bench_cluster& cluster) {
  const auto connection = cluster.connect();
  if (cluster.size() == 0) {             // --connect does not name the port of the metrics
    constexpr auto checkpoint_max = 6s;  // a node starts one 5 s after a change
    std::this_thread::sleep_for(checkpoint_max);
    return take(connection->status()).storage_used_bytes();
  }
  if (cluster.size() > 1) cluster.wait_caught_up(*connection);
  std::uint64_t sum = 0;
  for (std::size_t index = 0; index < cluster.size(); ++index) sum += checkpointed_bytes(cluster.node(index));
  return sum;
}

// 0: the node stands alone.
std::uint64_t term_of(const bench_cluster& cluster) { return take(cluster.connect()->cluster_status()).term(); }

// Seconds until the node has told a client how many tasks it holds.
double measure_restart(bench_cluster& cluster, std::uint64_t queued) {
  const auto start = steady_clock::now();
  cluster.node(0).start();
  const auto connection = cluster.connect();
  const auto found = count_in_state(*connection, "parked", v1::TASK_STATE_QUEUED);
  const double took = seconds_since(start);
  if (found != queued)
    throw std::runtime_error("the node holds " + std::to_string(found) + " queued tasks, not " +
                             std::to_string(queued));
  return took;
}

}  // namespace

// What so many queued tasks of a type that no worker takes cost the others.
figures run_backlog(const bench_options& options, const progress& tell) {
  bench_cluster cluster{options};
  figures taken;
  probe(cluster, options, "backlog_empty", taken, tell);
  const auto memory_before = cluster.server_memory_bytes();
  const auto storage_before = storage_bytes(cluster);
  const auto disk_before = cluster.disk_bytes();
  const auto term_before = term_of(cluster);
  const auto start = steady_clock::now();
  create_in_batches(cluster, options, "parked", options.count, tell);
  const auto count = static_cast<double>(options.count);
  taken["backlog_create_tasks_per_second"] = count / seconds_since(start);
  if (term_before != 0) taken["backlog_elections_count"] = static_cast<double>(term_of(cluster) - term_before);
  const auto grown = [&](std::uint64_t now, std::uint64_t before) {
    return (static_cast<double>(now) - static_cast<double>(before)) / count;
  };
  taken["backlog_storage_bytes_per_task"] = grown(storage_bytes(cluster), storage_before);
  if (options.endpoint.empty()) {
    taken["server_bytes_per_task"] = grown(cluster.server_memory_bytes(), memory_before);
    taken["disk_bytes_per_task"] = grown(cluster.disk_bytes(), disk_before);
  }
  probe(cluster, options, "backlog_full", taken, tell);
  taken["backlog_lifecycle_ratio"] =
      taken["backlog_full_lifecycle_tasks_per_second"] / taken["backlog_empty_lifecycle_tasks_per_second"];
  taken["backlog_dispatch_p50_ratio"] =
      taken["backlog_full_dispatch_latency_p50_us"] / taken["backlog_empty_dispatch_latency_p50_us"];
  return taken;
}

// The same data after an orderly stop, and after a kill.
figures run_restart(const bench_options& options, const progress& tell) {
  bench_cluster cluster{options};
  create_in_batches(cluster, options, "parked", options.count, tell);
  figures taken;
  const auto stop_start = steady_clock::now();
  cluster.node(0).stop();
  taken["restart_stop_seconds"] = seconds_since(stop_start);
  taken["restart_seconds"] = measure_restart(cluster, options.count);
  cluster.node(0).kill();
  taken["restart_after_kill_seconds"] = measure_restart(cluster, options.count);
  taken["restart_server_bytes_per_task"] =
      static_cast<double>(cluster.server_memory_bytes()) / static_cast<double>(options.count);
  return taken;
}

}  // namespace hive::bench
