#include <algorithm>
#include <chrono>
#include <vector>

#include "apps/hive-bench/load/load.hpp"
#include "apps/hive-bench/scenarios/plan_documents.hpp"

namespace hive::bench {
namespace {

using namespace std::chrono_literals;
using std::chrono::steady_clock;

v1::PlanDocument array_document(const std::string& type, std::uint64_t items) {
  v1::PlanDocument document = new_document("array");
  v1::PlanStepSpec& step = *document.add_steps();
  step.set_name("items");
  step.mutable_task()->set_type(type);
  step.mutable_task()->mutable_fan_out()->set_range_first(1);
  step.mutable_task()->mutable_fan_out()->set_range_last(static_cast<std::int64_t>(items));
  return document;
}

double grown(std::uint64_t now, std::uint64_t before) {
  return static_cast<double>(now) - static_cast<double>(std::min(now, before));
}

/// What items take that wait, since no worker is for them.
void measure_waiting(bench_cluster& cluster, std::uint64_t count, figures& taken) {
  const auto connection = cluster.connect();
  const auto memory_before = cluster.server_memory_bytes();
  const auto disk_before = cluster.disk_bytes();
  const auto plan = take(connection->submit_plan(array_document("nobody", count)));
  const auto items = static_cast<double>(count);
  taken["array_waiting_memory_bytes_per_item"] = grown(cluster.server_memory_bytes(), memory_before) / items;
  taken["array_waiting_disk_bytes_per_item"] = grown(cluster.disk_bytes(), disk_before) / items;
  take(connection->cancel_plan(plan_id{plan.plan_id()}, {}, {}));
}

}  // namespace

figures run_array(const bench_options& options, const progress& tell) {
  constexpr auto look_interval = 20ms;
  bench_cluster cluster{options};
  figures taken;
  measure_waiting(cluster, options.count, taken);
  cluster.start_workers(options.workers, options.slots);
  const auto connection = cluster.connect();
  const auto memory_before = cluster.server_memory_bytes();
  const auto disk_before = cluster.disk_bytes();
  const auto start = steady_clock::now();
  const auto plan = take(connection->submit_plan(array_document("noop", options.count)));
  taken["array_submit_ms"] = seconds_since(start) * 1e3;
  const plan_id id{plan.plan_id()};
  double first_ms = 0;
  std::vector<double> looks_ms;
  for (bool is_over = false; !is_over;) {
    const auto look = steady_clock::now();
    const auto status = take(connection->get_execution_plan_status(id, true));
    looks_ms.push_back(seconds_since(look) * 1e3);
    const v1::ItemCounts& items = status.steps(0).items();
    if (first_ms == 0 && items.completed() > 0) first_ms = seconds_since(start) * 1e3;
    is_over = status.plan().status().state() == v1::PLAN_STATE_COMPLETED;
    tell(items.completed(), options.count);
    if (!is_over && first_ms > 0) std::this_thread::sleep_for(look_interval);
  }
  const double took = seconds_since(start);
  const auto items = static_cast<double>(options.count);
  std::sort(looks_ms.begin(), looks_ms.end());
  taken["array_first_item_ms"] = first_ms;
  taken["array_items_per_second"] = items / took;
  taken["array_duration_seconds"] = took;
  taken["array_status_ms_p50"] = looks_ms[looks_ms.size() / 2];
  taken["array_status_ms_max"] = looks_ms.back();
  taken["array_ended_memory_bytes_per_item"] = grown(cluster.server_memory_bytes(), memory_before) / items;
  taken["array_ended_disk_bytes_per_item"] = grown(cluster.disk_bytes(), disk_before) / items;
  return taken;
}

}  // namespace hive::bench
