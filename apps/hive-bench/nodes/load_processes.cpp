#include "apps/hive-bench/nodes/load_processes.hpp"

#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <latch>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <vector>

#include "apps/hive-bench/latency_histogram.hpp"
#include "apps/hive-bench/nodes/child.hpp"
#include "apps/hive-bench/task_runs.hpp"
#include "client/client.hpp"
#include "client/worker.hpp"

namespace hive::bench {
namespace {

using namespace std::chrono_literals;

// Before any thread starts: all inherit the blocked signals, wait_for_end() takes them.
sigset_t block_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  return signals;
}

void wait_for_end(const sigset_t& signals) {
  int number = 0;
  ::sigwait(&signals, &number);
}

class shared_histogram {
 public:
  void add(std::int64_t value_ns) {
    std::lock_guard lock(mutex_);
    samples_.add(value_ns);
  }
  void save(const std::string& file) {
    std::lock_guard lock(mutex_);
    if (!file.empty()) samples_.save(file);
  }

 private:
  std::mutex mutex_;
  latency_histogram samples_;
};

class traced_handler {
 public:
  task_outcome run(const task_context& task) {
    constexpr std::uint64_t tasks_per_retry = 20;
    const auto now = monotonic_ns();
    char* rest = nullptr;
    const auto due = std::strtoll(task.payload().c_str(), &rest, 10);
    const auto index = std::strtoull(rest, nullptr, 10);
    const bool is_success = index % tasks_per_retry != 0 || task.attempt().value > 1;
    {
      std::lock_guard lock(mutex_);
      runs_.add(index, now - due, is_success);
    }
    if (is_success) return task_output{};
    return error{errc::unavailable, "the first attempt fails on purpose", {}};
  }
  void save(const std::string& file) {
    std::lock_guard lock(mutex_);
    if (!runs_.is_empty()) runs_.save(file);
  }

 private:
  std::mutex mutex_;
  task_runs runs_;
};

}  // namespace

config::client_config bench_client_config(const std::string& endpoint) {
  auto settings = config::load_client_config("", {{"client.endpoint", endpoint}});
  if (!settings) throw std::runtime_error(to_string(settings.failure()));
  settings->inflight_max = 100'000;
  return *settings;
}

int run_worker_process(const load_process& told) {
  const auto signals = block_signals();
  shared_histogram latencies;
  traced_handler traced;
  std::latch ending{1};
  std::vector<std::unique_ptr<worker>> workers;
  for (unsigned index = 0; index < told.count; ++index) {
    worker_options options;
    options.name = told.count == 1 ? told.name : told.name + "-" + std::to_string(index);
    options.slots = told.slots;
    options.connection = bench_client_config(told.endpoint);
    options.install_signal_handling = false;
    if (told.offers_resources)
      options.resources = {{"cpus", "[0-" + std::to_string(told.slots - 1) + "]"}, {"memory", "4GiB"}};
    auto& made = *workers.emplace_back(std::make_unique<worker>(options));
    if (told.offers_resources) {
      made.on("hold", [&ending](task_context&) {
        ending.wait();
        return task_output{};
      });
    }
    made.on("noop", [](task_context&) { return task_output{}; });
    made.on("stamp", [](task_context& task) {
      const auto now = monotonic_ns();
      return task_output{std::to_string(now - std::stoll(task.payload()))};
    });
    made.on("record", [&latencies](task_context& task) {
      const auto now = monotonic_ns();
      const auto intended = std::stoll(task.payload());
      if (intended != 0) latencies.add(now - intended);
      return task_output{};
    });
    made.on("traced", [&traced](task_context& task) { return traced.run(task); });
    if (const auto started = made.start(); !started) throw std::runtime_error(to_string(started.failure()));
  }
  wait_for_end(signals);
  for (auto& one : workers) one->drain();
  ending.count_down();
  for (auto& one : workers) one->wait(5s);
  traced.save(told.runs);
  latencies.save(told.latencies);
  return 0;
}

}  // namespace hive::bench
