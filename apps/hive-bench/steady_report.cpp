#include "apps/hive-bench/steady_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string>

namespace hive::bench {
namespace {

latency_histogram latencies_between(const steady_record& record, double from_seconds, double to_seconds) {
  const auto first_due = [&](double seconds) { return static_cast<std::uint64_t>(std::ceil(seconds * record.rate)); };
  return record.runs.latencies(first_due(from_seconds), first_due(to_seconds));
}

double quantile_us(const latency_histogram& samples, double share) {
  return static_cast<double>(samples.quantile_ns(share)) / 1e3;
}

void add_minutes(figures& into, const steady_record& record) {
  double worst_us = 0;
  for (int minute = 1;; ++minute) {
    const auto samples = latencies_between(record, (minute - 1) * 60, minute * 60);
    if ((minute - 1) * 60 * record.rate >= static_cast<double>(record.tasks)) break;
    into[fmt::format("steady_minute_{:02}_dispatch_p99_us", minute)] = quantile_us(samples, 0.99);
    worst_us = std::max(worst_us, quantile_us(samples, 0.99));
  }
  into["steady_worst_minute_dispatch_p99_us"] = worst_us;
}

/// The fifth tenth of the run is the baseline: purging has begun, and the backup has not.
void add_size(figures& into, const std::string& name, const std::vector<node_sample>& samples,
              double node_sample::*size) {
  const auto mean_of_tenth = [&](std::size_t tenth) {
    const std::size_t first = samples.size() * (tenth - 1) / 10;
    const std::size_t end = samples.size() * tenth / 10;
    double sum = 0;
    for (auto index = first; index < end; ++index) sum += samples[index].*size;
    return sum / static_cast<double>(end - first);
  };
  into[name + "_end_bytes"] = mean_of_tenth(10);
  into[name + "_max_bytes"] = std::ranges::max(samples, {}, size).*size;
  into[name + "_growth_ratio"] = mean_of_tenth(10) / mean_of_tenth(5);
}

}  // namespace

void add_steady_figures(figures& into, const steady_record& record) {
  into["steady_tasks_per_second"] = record.rate;
  into["steady_tasks_count"] = static_cast<double>(record.tasks);
  into["steady_retried_tasks_count"] = static_cast<double>(record.runs.retried_count());
  into["steady_stored_tasks_count"] = record.samples.back().stored_tasks;
  into["steady_retention_seconds"] = record.retention_seconds;
  into["steady_backup_seconds"] = record.backup.to_seconds - record.backup.from_seconds;
  add_latencies(into, "steady_dispatch_latency", record.runs.latencies(0, record.tasks));
  add_minutes(into, record);
  add_size(into, "steady_memory", record.samples, &node_sample::memory_bytes);
  add_size(into, "steady_disk", record.samples, &node_sample::disk_bytes);
}

nlohmann::json describe_samples(const steady_record& record) {
  auto list = nlohmann::json::array();
  double previous_seconds = 0;
  for (const auto& sample : record.samples) {
    const auto latencies = latencies_between(record, previous_seconds, sample.seconds);
    list.push_back({{"seconds", sample.seconds},
                    {"dispatch_p50_us", quantile_us(latencies, 0.5)},
                    {"dispatch_p99_us", quantile_us(latencies, 0.99)},
                    {"dispatch_max_us", quantile_us(latencies, 1)},
                    {"memory_bytes", sample.memory_bytes},
                    {"disk_bytes", sample.disk_bytes},
                    {"server_cpu_seconds", sample.cpu_seconds},
                    {"stored_tasks_count", sample.stored_tasks}});
    previous_seconds = sample.seconds;
  }
  return list;
}

time_plot plot_samples(const steady_record& record) {
  const auto samples = describe_samples(record);
  const auto column = [&](const char* name, double unit) {
    std::vector<double> values;
    for (const auto& sample : samples) values.push_back(sample.at(name).get<double>() / unit);
    return values;
  };
  const std::string nodes = record.nodes == 1 ? "one node" : fmt::format("{} nodes", record.nodes);
  const std::string scope = record.nodes == 1 ? "" : " of all nodes";
  time_plot plot;
  plot.title = fmt::format("Steady state on {}: {:.0f} tasks a second", nodes, record.rate);
  plot.seconds = column("seconds", 1);
  plot.panels = {{"Dispatch latency (ms)",
                  {{"p50", column("dispatch_p50_us", 1e3)},
                   {"p99", column("dispatch_p99_us", 1e3)},
                   {"max", column("dispatch_max_us", 1e3)}},
                  true},
                 {"Memory" + scope + " (MB)", {{"", column("memory_bytes", 1e6)}}},
                 {"File size" + scope + " (MB)", {{"", column("disk_bytes", 1e6)}}}};
  plot.periods = {record.backup};
  if (record.retention_seconds < plot.seconds.back())
    plot.periods.push_back({"Purging begins", record.retention_seconds, record.retention_seconds});
  return plot;
}

}  // namespace hive::bench
