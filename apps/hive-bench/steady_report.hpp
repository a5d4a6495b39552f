#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <vector>

#include "apps/hive-bench/report.hpp"
#include "apps/hive-bench/task_runs.hpp"
#include "apps/hive-bench/time_plot.hpp"

namespace hive::bench {

/// The nodes at one moment of a run. Sizes and CPU time are sums over all nodes.
struct node_sample {
  double seconds = 0;  // since the start of the load
  double memory_bytes = 0;
  double disk_bytes = 0;
  double cpu_seconds = 0;  // since the start of the load
  double stored_tasks = 0;
};

/// What the steady scenario has measured. Task i was due at i / rate seconds.
struct steady_record {
  unsigned nodes = 1;
  double rate = 0;
  double retention_seconds = 0;
  std::uint64_t tasks = 0;
  task_runs runs{};
  std::vector<node_sample> samples{};  // at even intervals, and at least ten
  time_plot::period backup{"Backup"};
};

void add_steady_figures(figures& into, const steady_record& record);

/// A list with an object for each sample, which also has the latencies of the tasks due since the previous one.
nlohmann::json describe_samples(const steady_record& record);

time_plot plot_samples(const steady_record& record);

}  // namespace hive::bench
