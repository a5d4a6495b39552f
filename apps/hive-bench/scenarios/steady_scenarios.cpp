// The steady scenario: a long, even load, with what else goes on at a node in production.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <fstream>
#include <numeric>
#include <optional>
#include <thread>

#include "apps/hive-bench/load/background.hpp"
#include "apps/hive-bench/load/load.hpp"
#include "apps/hive-bench/load/open_dashboard.hpp"
#include "apps/hive-bench/steady_report.hpp"

namespace hive::bench {
namespace {

using std::chrono::steady_clock;

constexpr auto traced_type = "traced";

v1::TaskSpec traced_task(const bench_options& options, std::uint64_t index, std::int64_t due_ns) {
  auto spec = task_of(traced_type, fmt::format("{} {}", due_ns, index), options.payload_bytes);
  spec.set_idempotency_key(random_uuid());
  return spec;
}

bench_options with_retention(bench_options options, double seconds) {
  const auto ms = std::to_string(std::llround(seconds * 1e3));
  options.node_settings.insert(options.node_settings.begin(),
                               {"tasks.retention_ms=" + ms, "events.retention_ms=" + ms});
  return options;
}

/// A closed loop on nodes of its own. The retention is short, so that the cost of purging counts.
double measure_top_rate(bench_options options, const progress& tell) {
  const auto total_seconds = static_cast<std::uint64_t>(std::ceil(options.duration_seconds));
  options.duration_seconds = std::min(options.duration_seconds / 10, 20.0);
  bench_cluster cluster{with_retention(options, std::max(options.duration_seconds / 4, 1.0))};
  cluster.start_workers(1, options.slots);
  const auto make = [&](std::uint64_t index, std::int64_t due_ns) {
    auto spec = traced_task(options, index, due_ns);
    spec.mutable_retry()->set_backoff_initial_ms(1);  // or the last retry would add a second to the time
    return spec;
  };
  return run_load(cluster, options, 0, {traced_type, make},
                  [&](std::uint64_t, std::uint64_t) { tell(0, total_seconds); })
      .tasks_per_second();
}

/// A file for a result. It is opened before the run, so that a wrong path does not waste it.
class result_file {
 public:
  explicit result_file(std::string path) : path_(std::move(path)) {
    if (path_.empty()) return;
    out_.open(path_);
    if (!out_) throw std::runtime_error("cannot write " + path_);
  }
  void write(const std::string& text) {
    if (!path_.empty() && !(out_ << text).flush()) throw std::runtime_error("cannot write " + path_);
  }

 private:
  std::string path_;
  std::ofstream out_;
};

/// The tasks, sent from a thread of their own until all have completed or this is destroyed.
class steady_load {
 public:
  steady_load(const bench_cluster& cluster, const bench_options& options, std::uint64_t count)
      : thread_([this, &cluster, &options, count] {
          const auto make = [&](std::uint64_t index, std::int64_t due_ns) {
            return traced_task(options, index, due_ns);
          };
          result_ = run_load(cluster, options, count, {traced_type, make}, [this](std::uint64_t, std::uint64_t) {
            if (is_abandoned_) throw std::runtime_error("the run was abandoned");
          });
        }) {}
  ~steady_load() { is_abandoned_ = true; }
  steady_load(const steady_load&) = delete;
  steady_load& operator=(const steady_load&) = delete;

  /// Throws if the load has failed.
  void check() {
    if (thread_.is_over()) thread_.finish();
  }
  const load_result& finish() {
    thread_.finish();
    return result_;
  }

 private:
  std::atomic<bool> is_abandoned_{false};
  load_result result_;
  background thread_;  // last: it uses the others
};

/// A run of `hivectl backup`.
class running_backup {
 public:
  explicit running_backup(const bench_cluster& cluster)
      : file_(cluster.folder() / "backup"),
        log_(cluster.folder() / "backup.log"),
        process_({(program_folder() / "hivectl").string(), "--endpoint", cluster.endpoints(), "backup", file_.string()},
                 log_.string()) {}

  /// Throws if it has ended without a backup.
  [[nodiscard]] bool is_running() const {
    if (process_.is_running()) return true;
    if (!std::filesystem::exists(file_)) throw std::runtime_error("hivectl backup failed: " + read_whole_file(log_));
    return false;
  }
  [[nodiscard]] double bytes() const { return static_cast<double>(std::filesystem::file_size(file_)); }

 private:
  std::filesystem::path file_;
  std::filesystem::path log_;
  child process_;
};

double count_stored_tasks(client& connection) {
  double sum = 0;
  const auto status = take(connection.status());
  for (const auto& counts : status.tasks())
    sum = std::accumulate(counts.by_state().begin(), counts.by_state().end(), sum,
                          [](double so_far, std::uint64_t count) { return so_far + static_cast<double>(count); });
  return sum;
}

/// Runs the load, the dashboard and the backup, and samples the nodes meanwhile. Returns the figures that the record
/// has no place for.
figures observe_steady_load(bench_cluster& cluster, const bench_options& options, steady_record& record,
                            const progress& tell) {
  const auto connection = cluster.connect();
  const auto term_before = take(connection->cluster_status()).term();
  const double cpu_before = cluster.server_cpu_seconds();
  const auto samples_count = static_cast<int>(std::clamp(options.duration_seconds * 2, 10.0, 240.0));
  const auto total_seconds = static_cast<std::uint64_t>(std::ceil(options.duration_seconds));
  open_dashboard dashboard{cluster.node(cluster.leader_of(*connection)).http_port()};
  const auto start = steady_clock::now();
  steady_load load{cluster, options, record.tasks};
  std::optional<running_backup> backup;
  const auto is_backup_running = [&] {
    if (!backup || !backup->is_running()) return false;
    record.backup.to_seconds = seconds_since(start);
    return true;
  };
  for (int number = 1; number <= samples_count; ++number) {
    const double due_seconds = options.duration_seconds * number / samples_count;
    for (double left = 0; (left = due_seconds - seconds_since(start)) > 0;)
      std::this_thread::sleep_for(std::chrono::duration<double>{is_backup_running() ? std::min(left, 0.02) : left});
    load.check();
    dashboard.check();
    record.samples.push_back({due_seconds, static_cast<double>(cluster.server_memory_bytes()),
                              static_cast<double>(cluster.disk_bytes()), cluster.server_cpu_seconds() - cpu_before,
                              count_stored_tasks(*connection)});
    tell(static_cast<std::uint64_t>(due_seconds), total_seconds);
    if (number == samples_count / 2) {
      record.backup.from_seconds = record.backup.to_seconds = seconds_since(start);
      backup.emplace(cluster);
    }
  }
  if (!poll_until([&] { return !is_backup_running(); }, end_patience))
    throw std::runtime_error("the backup did not end in time");
  figures taken{{"steady_backup_bytes", backup ? backup->bytes() : 0}};
  add_latencies(taken, "steady_send_delay", load.finish().send_delays);
  taken["steady_server_cpu_us_per_task"] =
      (cluster.server_cpu_seconds() - cpu_before) * 1e6 / static_cast<double>(record.tasks);
  add_latencies(taken, "steady_dashboard_refresh", dashboard.close());
  if (cluster.size() > 1)
    taken["steady_elections_count"] = static_cast<double>(take(connection->cluster_status()).term() - term_before);
  return taken;
}

}  // namespace

figures run_steady(const bench_options& options, const progress& tell) {
  result_file plot{options.plot_file};
  result_file samples{options.samples_file};
  const double top_rate = options.rate > 0 ? 0 : measure_top_rate(options, tell);
  steady_record record{.nodes = options.nodes};
  record.rate = options.rate > 0 ? options.rate : std::ceil(top_rate / 2);
  record.retention_seconds =
      options.retention_seconds > 0 ? options.retention_seconds : std::clamp(options.duration_seconds / 4, 1.0, 60.0);
  record.tasks = static_cast<std::uint64_t>(std::ceil(record.rate * options.duration_seconds));
  if (record.tasks > task_runs::tasks_max) {
    throw std::runtime_error(fmt::format("the run would have {} tasks, and the limit is {}: lower --rate or --duration",
                                         record.tasks, task_runs::tasks_max));
  }

  auto paced = with_retention(options, record.retention_seconds);
  paced.rate = record.rate;
  bench_cluster cluster{paced};
  cluster.start_workers(1, options.slots);
  figures taken = observe_steady_load(cluster, paced, record, tell);
  cluster.stop_workers();
  record.runs = task_runs::load(cluster.runs_file());
  record.runs.check_each_succeeded_once(record.tasks);

  if (top_rate > 0) taken["steady_top_tasks_per_second"] = top_rate;
  add_steady_figures(taken, record);
  plot.write(to_svg(plot_samples(record)));
  samples.write(describe_samples(record).dump(1) + "\n");
  return taken;
}

}  // namespace hive::bench
