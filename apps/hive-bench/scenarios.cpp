#include "apps/hive-bench/scenarios.hpp"

namespace hive::bench {
namespace {

bench_options with(void (*change)(bench_options& made)) {
  bench_options made;
  change(made);
  return made;
}

std::vector<scenario> with_node_options(std::vector<scenario> all) {
  for (auto& each : all) {
    if (each.name != "floor") each.takes.insert(each.takes.end(), {"hived", "set"});
  }
  return all;
}

}  // namespace

const std::vector<scenario>& scenarios() {
  static const auto all = with_node_options({
      {"lifecycle",
       "throughput of no-op tasks from create to completion, one request per task",
       {"clients", "workers", "slots", "payload-bytes", "coalescing", "count", "duration", "warm-up", "rate",
        "in-flight", "nodes", "connect", "folder"},
       with([](bench_options& made) { made.count = 100'000; }),
       run_lifecycle},
      {"create",
       "create throughput without workers: in batches, one at a time, and each followed by a get",
       {"clients", "payload-bytes", "batch", "coalescing", "count", "warm-up", "nodes", "connect", "folder"},
       with([](bench_options& made) { made.count = 200'000; }),
       run_create},
      {"dispatch-latency",
       "latency from create to the start of the handler, on an idle system or at a fixed rate",
       {"clients", "workers", "slots", "payload-bytes", "coalescing", "count", "duration", "warm-up", "rate", "nodes",
        "connect", "folder"},
       with([](bench_options& made) {
         made.count = 2'000;
         made.warm_up = 100;
       }),
       run_dispatch,
       {},
       {},
       "With --rate, tasks are due at even intervals, and each latency counts from the time at which its task was "
       "due.\n"
       "dispatch_send_delay_* is the part that passed before the client sent it. dispatch_server_cpu_us_per_task is "
       "the\n"
       "CPU time of all nodes, from create to completion. Without --rate, each task is sent when the previous one has\n"
       "ended, which keeps the threads awake and gives lower latencies than users see."},
      {"cpp-interfaces",
       "throughput and latency of typed tasks and actors, compared with the untyped C++ client and worker",
       {"clients", "slots", "payload-bytes", "count", "warm-up", "in-flight", "nodes", "folder"},
       with([](bench_options& made) {
         made.clients = 64;
         made.count = 50'000;
         made.warm_up = 2'000;
         made.in_flight = 1'000;
       }),
       run_cpp_interfaces,
       {},
       {},
       "Each interface gets new nodes. Its callers and worker are in this process, and each call awaits its result.\n"
       "*_tasks_per_second runs --count tasks from --clients threads. *_latency_* runs 2% as many, one at a time.\n"
       "*_async_tasks_per_second keeps --in-flight tasks open without threads, through futures or from one actor.\n"
       "The ratios divide by the untyped figure, and use the p50 of the latency."},
      {"steady",
       "latency, memory and file size over a long run with retries, retention, a dashboard and a backup",
       {"slots", "payload-bytes", "duration", "rate", "retention", "plot", "samples", "nodes", "folder"},
       with([](bench_options& made) {
         made.duration_seconds = 1'200;
         made.payload_bytes = 1'024;
       }),
       run_steady,
       {},
       {},
       "First measures the top rate of these tasks on separate nodes, and then sends half of that rate. Each task has "
       "a\n"
       "UUID as its idempotency key, and one in 20 fails once. Retention purges tasks as fast as they arrive. The\n"
       "dashboard's overview is open throughout, and hivectl takes a backup at half time. The growth ratios compare "
       "the\n"
       "last tenth of the run with the tenth before the backup. If a task is lost or succeeds twice, the run fails."},
      {"plan-forkjoin",
       "a plan of N parallel steps between a fork and a join",
       {"workers", "slots", "count", "nodes", "connect", "folder"},
       with([](bench_options& made) { made.count = 10'000; }),
       run_forkjoin},
      {"plan-chain",
       "a plan of N steps, each depending on the previous one",
       {"workers", "slots", "count", "nodes", "connect", "folder"},
       with([](bench_options& made) { made.count = 1'000; }),
       run_chain},
      {"plan-random",
       "a plan of N steps in layers, with random dependencies on the previous layer",
       {"workers", "slots", "count", "layers", "needs", "seed", "nodes", "connect", "folder"},
       with([](bench_options& made) { made.count = 10'000; }),
       run_random},
      {"array",
       "a plan with one step of N no-op items",
       {"workers", "slots", "count", "nodes", "connect", "folder"},
       with([](bench_options& made) { made.count = 100'000; }),
       run_array,
       {},
       {},
       "First measures the cost of an array that no worker takes. Then runs one with workers, and measures the time "
       "to\n"
       "its first item (array_first_item_ms), its throughput, and the latency of plan status meanwhile."},
      {"resources",
       "throughput of no-op tasks that ask for one core, compared with plain ones",
       {"clients", "workers", "slots", "payload-bytes", "count", "in-flight", "nodes", "folder"},
       with([](bench_options& made) { made.count = 100'000; }),
       run_resources},
      {"resource-backlog",
       "dispatch latency beside workers whose memory is taken, and waiting tasks of 1,000 sizes",
       {"workers", "slots", "payload-bytes", "batch", "count", "waiting", "nodes", "folder"},
       with([](bench_options& made) {
         made.workers = 1'000;
         made.count = 1'000;
         made.waiting = 100'000;
       }),
       run_resource_backlog},
      {"growth",
       "the node's CPU time per task at ten times the keys, queues, limits, schedules, holds and workers",
       {"size", "count", "short", "only", "slots", "payload-bytes", "batch", "seed", "folder"},
       with([](bench_options& made) { made.count = 10'000; }),
       run_growth,
       "this scenario runs on a single node",
       {},
       "Each case runs twice on a new node: with --size of its things, and with ten times as many (a tenth as many "
       "workers).\n"
       "It queues --count tasks, requests the status and the metrics, and then runs the tasks. growth_*_task_cpu_us is "
       "the\n"
       "node's CPU time per task in the larger run. The ratios compare the larger run with the smaller: 1 is flat, and "
       "10 is\n"
       "linear. A case named one_limit adds a limit that all tasks share and that is always full."},
      {"processes",
       "throughput of hive-worker running `true`, compared with plain posix_spawn",
       {"slots", "count", "warm-up", "nodes", "connect", "folder"},
       with([](bench_options& made) {
         made.count = 4'000;
         made.warm_up = 200;
       }),
       run_processes,
       {},
       {},
       "Runs `true` --count times with plain posix_spawn from --slots threads (processes_bare_per_second, the mean of "
       "a\n"
       "round before and a round after), and as tasks of one hive-worker (processes_per_second). processes_bare_ratio "
       "is\n"
       "the second divided by the first. Then runs a plan of --count steps (at most 1,000) and a final step that "
       "reads\n"
       "all their outputs. processes_join_seconds is the time from the end of the last of them to the final step's "
       "end."},
      {"floor",
       "baseline disk, network and thread latency of this machine, without hive",
       {"count", "warm-up", "folder"},
       with([](bench_options& made) {
         made.count = 2'000;
         made.warm_up = 200;
       }),
       run_floor,
       "this scenario measures the machine and starts no node",
       {},
       "Measures each of these --count times: appending 400 bytes to a preallocated file with fdatasync "
       "(floor_append_*),\n"
       "a round trip to a remote actor over loopback (floor_request_*), and waking a sleeping thread "
       "(floor_switch_*).\n"
       "A create takes at least the first two, plus some thread switches."},
      {"backlog",
       "throughput, dispatch latency and resource use with a backlog of N tasks of another type",
       {"clients", "workers", "slots", "payload-bytes", "batch", "coalescing", "scattered-keys", "count", "in-flight",
        "nodes", "connect", "folder"},
       with([](bench_options& made) { made.count = 1'000'000; }),
       run_backlog},
      {"restart",
       "restart time of a node with N stored tasks",
       {"clients", "payload-bytes", "batch", "count", "folder"},
       with([](bench_options& made) { made.count = 1'000'000; }),
       run_restart,
       "this scenario restarts a standalone node; for a cluster, use the failover scenario"},
      {"failover",
       "time from kill -9 of the leader to the next acknowledged create",
       {"payload-bytes", "tries", "writers", "nodes", "folder"},
       with([](bench_options& made) { made.nodes = 3; }),
       run_failover,
       {},
       "failover needs a cluster of 3 or 5 nodes",
       "Each try kills the leader with kill -9 and measures the time until a retrying client's next create is "
       "acknowledged\n"
       "(failover_*_seconds). It then restarts the node and measures the time to catch up "
       "(failover_return_*_seconds).\n"
       "--writers more clients write throughout. Finally, every acknowledged task is read from every node. If one is\n"
       "missing or duplicated, the run fails and prints no results."},
  });
  return all;
}

}  // namespace hive::bench
