#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "apps/hive-bench/load/load.hpp"
#include "apps/hive-bench/scenarios/plan_documents.hpp"

namespace hive::bench {
namespace {

using std::chrono::steady_clock;

constexpr std::uint64_t join_steps_max = 1'000;

v1::TaskSpec true_task() {
  v1::TaskSpec spec;
  spec.set_title("bench");
  spec.set_type("process");
  spec.set_payload(R"({"argv": ["true"]})");
  spec.set_content_type("application/json");
  return spec;
}

/// What the machine makes of it without anything around: `count` times `true`, by so many threads.
double bare_rate(std::uint64_t count, unsigned threads_count) {
  std::atomic<std::uint64_t> left{count};
  std::atomic<bool> has_failed{false};
  const auto start = steady_clock::now();
  {
    std::vector<std::jthread> threads;
    for (unsigned index = 0; index < threads_count; ++index) {
      threads.emplace_back([&] {
        std::string name = "true";
        char* const arguments[] = {name.data(), nullptr};
        for (auto mine = left.load(); mine > 0;) {
          if (!left.compare_exchange_weak(mine, mine - 1)) continue;
          pid_t pid = 0;
          int status = 0;
          const bool is_done = ::posix_spawnp(&pid, name.c_str(), nullptr, nullptr, arguments, environ) == 0 &&
                               ::waitpid(pid, &status, 0) == pid && status == 0;
          if (!is_done) has_failed = true;
        }
      });
    }
  }
  if (has_failed) throw std::runtime_error("cannot run the program `true`");
  return static_cast<double>(count) / seconds_since(start);
}

double hive_rate(client& connection, std::uint64_t count, const progress& tell) {
  constexpr std::chrono::milliseconds look_interval{5};
  const auto completed = [&] { return count_in_state(connection, "process", v1::TASK_STATE_COMPLETED); };
  const auto wanted = completed() + count;
  const auto start = steady_clock::now();
  for (const auto& made : take(connection.create_tasks(std::vector<v1::TaskSpec>(count, true_task())))) take(made);
  for (auto now = completed(); now < wanted; now = completed()) {
    if (std::chrono::duration<double>(end_patience).count() < seconds_since(start))
      throw std::runtime_error("the tasks did not complete in time");
    tell(count - (wanted - now), count);
    std::this_thread::sleep_for(look_interval);
  }
  return static_cast<double>(count) / seconds_since(start);
}

/// From the end of the last of many processes until the one that gets all their outputs has ended.
double join_seconds(client& connection, std::uint64_t width) {
  v1::PlanDocument document = new_document("join");
  const auto add = [&](const std::string& name) {
    auto* const step = document.add_steps();
    step->set_name(name);
    *step->mutable_task() = true_task();
    return step;
  };
  for (std::uint64_t index = 0; index < width; ++index) add("part-" + std::to_string(index));
  auto* const join = add("join");
  for (std::uint64_t index = 0; index < width; ++index) join->add_needs("part-" + std::to_string(index));
  const plan_id id{take(connection.submit_plan(std::move(document))).plan_id()};
  if (take(connection.wait_plan(id, end_patience)).status().state() != v1::PLAN_STATE_COMPLETED)
    throw std::runtime_error("the plan did not complete");
  std::int64_t parts_end = 0;
  std::int64_t join_end = 0;
  for (std::uint32_t offset = 0; join_end == 0 || offset != 0;) {
    const auto page = take(connection.get_execution_plan_status(id, true, offset, join_steps_max));
    for (const auto& step : page.steps()) {
      auto& end = step.name() == "join" ? join_end : parts_end;
      end = std::max(end, step.finished_unix_ms());
    }
    offset = page.next_steps_offset();
  }
  return static_cast<double>(join_end - parts_end) / 1e3;
}

}  // namespace

figures run_processes(const bench_options& options, const progress& tell) {
  bench_cluster cluster{options};
  cluster.start_process_worker(options.slots);
  const auto connection = cluster.connect();
  hive_rate(*connection, std::max<std::uint64_t>(options.warm_up, 1), tell);
  // Before and after ours, so that a machine that becomes slower or faster meanwhile favours neither.
  const double bare_before = bare_rate(options.count, options.slots);
  const double ours = hive_rate(*connection, options.count, tell);
  const double bare_after = bare_rate(options.count, options.slots);
  const double bare = 2 / (1 / bare_before + 1 / bare_after);
  return {{"processes_per_second", ours},
          {"processes_bare_per_second", bare},
          {"processes_bare_ratio", ours / bare},
          {"processes_join_seconds", join_seconds(*connection, std::min(options.count, join_steps_max))}};
}

}  // namespace hive::bench
