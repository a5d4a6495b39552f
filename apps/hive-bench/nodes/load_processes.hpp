#pragma once

#include <cstdint>
#include <string>

#include "config/config.hpp"

namespace hive::bench {

/// What a process that holds workers is told.
struct load_process {
  std::string endpoint;
  std::string name;  // the workers' names begin so
  unsigned count = 1;
  unsigned slots = 1;
  bool offers_resources = false;  // a core for each slot, and 4 GiB; adds the type "hold", which runs until SIGTERM
  std::string latencies;          // file for the latency histogram, written at the end
  std::string runs;               // file for the task_runs of the type "traced", written at the end
};

/// Workers until SIGTERM. Type "noop" answers nothing; "stamp" answers how many nanoseconds have passed since the time
/// (monotonic_ns) at the start of its payload; "record" keeps that for the latency file, unless the time is 0.
/// "traced" has a time and an index in its payload, and is noted in the runs file. One in 20 fails its first attempt.
int run_worker_process(const load_process& told);

/// Benchmarks keep more in flight than an ordinary client.
config::client_config bench_client_config(const std::string& endpoint);

}  // namespace hive::bench
