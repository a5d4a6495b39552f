// How the node's CPU time per task, status request and list grows with the number of keys, queues and other things.
#include <algorithm>
#include <array>
#include <atomic>
#include <deque>
#include <future>
#include <random>
#include <string_view>
#include <thread>
#include <vector>

#include "apps/hive-bench/load/http_client.hpp"
#include "apps/hive-bench/load/load.hpp"
#include "apps/hive-bench/nodes/load_processes.hpp"
#include "client/worker.hpp"

namespace hive::bench {
namespace {

using namespace std::chrono_literals;

/// The things that a case has: many of each, except of those named "one_".
using growth_case = std::vector<std::string_view>;

constexpr std::array<std::string_view, 8> growing_things{"fair_keys", "limit_keys", "queues", "weighted_queues",
                                                         "limits",    "schedules",  "holds",  "workers"};
constexpr unsigned growth_factor = 10;
constexpr unsigned things_per_worker = 10;  // a worker costs the benchmark a connection and threads
constexpr int status_requests = 50;

std::vector<growth_case> growth_cases(bool is_short) {
  std::vector<growth_case> cases;
  cases.reserve(growing_things.size() * growing_things.size());
  for (const std::string_view thing : growing_things) cases.push_back({thing});
  cases.insert(cases.end(), {{"limit_keys", "one_fair_key"},
                             {"limit_keys", "one_fair_key", "one_limit"},
                             {"fair_keys", "one_limit"},
                             {"queues", "one_limit"},
                             {"weighted_queues", "one_limit"},
                             {"workers", "one_limit"},
                             {"types"},
                             {"types", "one_limit"},
                             {"types", "one_fair_key"},
                             {"types", "fair_keys"}});
  for (std::size_t first = 0; first < growing_things.size(); ++first) {
    for (std::size_t second = first + 1; second < growing_things.size(); ++second) {
      const growth_case pair{growing_things[first], growing_things[second]};
      const bool is_one_thing = pair[0] == "queues" && pair[1] == "weighted_queues";
      const bool is_of_keys_and_queues = second < 4;
      if (!is_one_thing && (!is_short || is_of_keys_and_queues)) cases.push_back(pair);
    }
  }
  return cases;
}

std::string case_name(const growth_case& things) {
  std::string name;
  for (const std::string_view thing : things) name.append(name.empty() ? "" : "_and_").append(thing);
  return name;
}

/// Makes `count` calls, a few hundred at a time. `call` takes the number as text and returns a future.
template <class Call>
void call_many(unsigned count, const Call& call) {
  constexpr std::size_t in_flight_max = 500;
  std::deque<decltype(call(std::string{}))> calls;
  for (unsigned number = 0; number < count || !calls.empty();) {
    if (number < count && calls.size() < in_flight_max) {
      calls.push_back(call(std::to_string(number++)));
    } else {
      take(calls.front().get());
      calls.pop_front();
    }
  }
}

v1::Limit limit_of(const std::string& name, std::uint32_t max_running) {
  v1::Limit limit;
  limit.set_name(name);
  limit.set_max_running(max_running);
  return limit;
}

/// CPU time of the node, in microseconds.
struct growth_costs {
  double task_us = 0;
  double status_us = 0;
  double metrics_us = 0;
  double lists_us = 0;  // the first page of the queues and of the limits
};

/// One case at one size, on a node of its own.
class growth_run {
 public:
  growth_run(const bench_options& options, growth_case things, unsigned size)
      : options_(options), things_(std::move(things)), size_(size), cluster_(options), client_(cluster_.connect()) {}

  growth_costs measure() {
    set_up();
    take(client_->create_hold("type:noop"));  // so that all tasks wait at once
    growth_costs costs;
    costs.task_us = cpu_us([this] { create_tasks(); });
    costs.status_us = request_us(cluster_.node(0).http_port(), "/api/v1/status");
    costs.metrics_us = request_us(cluster_.node(0).metrics_port(), "/metrics");
    for (const char* const list : {"/api/v1/queues", "/api/v1/limits"})
      costs.lists_us += request_us(cluster_.node(0).http_port(), list);
    costs.task_us += cpu_us([this] { has("types") ? run_typed_tasks() : run_tasks(); });
    costs.task_us /= static_cast<double>(options_.count);
    return costs;
  }

 private:
  [[nodiscard]] bool has(std::string_view thing) const {
    return std::find(things_.begin(), things_.end(), thing) != things_.end();
  }
  [[nodiscard]] unsigned count_of(std::string_view thing) const { return has(thing) ? size_ : 0; }

  template <class Work>
  double cpu_us(const Work& work) {
    const double before = cluster_.server_cpu_seconds();
    work();
    return (cluster_.server_cpu_seconds() - before) * 1e6;
  }

  double request_us(std::uint16_t port, const std::string& path) {
    const auto ask = [&] {
      for (int i = 0; i < status_requests; ++i) http_client{port}.ask_at("GET", path);
    };
    return cpu_us(ask) / status_requests;
  }

  void set_up() {
    auto calls = client_->async();
    take(client_->set_limit(limit_of("keyed", 1)));
    take(client_->set_limit(limit_of("shared", std::max(1U, options_.slots / 2))));
    call_many(count_of("limits"), [&](const std::string& name) { return calls.set_limit(limit_of(name, 1)); });
    call_many(count_of("holds"), [&](const std::string& name) { return calls.create_hold("label:held=" + name); });
    call_many(count_of("weighted_queues"), [&](const std::string& name) {
      v1::Queue queue;
      queue.set_name(name);
      queue.set_weight(2);
      return calls.set_queue(std::move(queue));
    });
    call_many(count_of("schedules"), [&](const std::string& name) {
      v1::SetScheduleRequest request;
      request.mutable_spec()->set_name(name);
      request.mutable_spec()->set_every_ms(std::chrono::milliseconds{24h * 365}.count());
      request.mutable_spec()->mutable_task()->set_type("scheduled");
      return calls.set_schedule(std::move(request));
    });
    cluster_.start_workers(std::max(1U, count_of("workers") / things_per_worker), options_.slots, 1);
  }

  /// Each key, queue and limit is drawn by itself, so a pair gives nearly every task a combination of its own.
  v1::TaskSpec next_task() {
    const auto any = [this] { return std::to_string(random_() % size_); };
    v1::TaskSpec spec = task_of(has("types") ? "type-" + any() : "noop", {}, options_.payload_bytes);
    const auto ask_for = [&spec](const std::string& name, const std::string& key) {
      v1::LimitUse& use = *spec.add_limits();
      use.set_name(name);
      use.set_key(key);
    };
    if (has("fair_keys") || has("one_fair_key")) spec.mutable_fairness()->set_key(has("fair_keys") ? any() : "only");
    if (has("queues") || has("weighted_queues")) spec.set_queue(any());
    if (has("limits")) ask_for(any(), "");
    if (has("limit_keys")) ask_for("keyed", any());
    if (has("one_limit")) ask_for("shared", "");
    if (has("holds")) spec.add_labels()->set_key("free");
    return spec;
  }

  void create_tasks() {
    for (std::uint64_t left = options_.count; left > 0;) {
      std::vector<v1::TaskSpec> specs(std::min<std::uint64_t>(left, options_.batch));
      std::generate(specs.begin(), specs.end(), [this] { return next_task(); });
      left -= specs.size();
      for (auto& created : take(client_->create_tasks(std::move(specs)))) take(std::move(created));
    }
  }

  void run_tasks() {
    const auto start = std::chrono::steady_clock::now();
    take(client_->release_hold("type:noop"));
    while (count_in_state(*client_, "noop", v1::TASK_STATE_COMPLETED) < options_.count) {
      if (std::chrono::steady_clock::now() - start > end_patience)
        throw std::runtime_error("the tasks did not complete in time");
      std::this_thread::sleep_for(100ms);  // asking costs the node time too
    }
  }

  /// The benchmark's workers name their types, so this starts one that takes any. It counts the tasks itself, because
  /// a status lists every type.
  void run_typed_tasks() {
    std::atomic<std::uint64_t> left{options_.count};
    std::promise<void> done;
    const std::future<void> ended = done.get_future();
    worker_options settings;
    settings.name = "any-type";
    settings.slots = options_.slots;
    settings.connection = bench_client_config(cluster_.endpoints());
    settings.install_signal_handling = false;
    worker runner{settings};
    runner.on_any([&](task_context&) {
      if (--left == 0) done.set_value();
      return task_output{};
    });
    if (const auto started = runner.start(); !started) throw std::runtime_error(to_string(started.failure()));
    if (ended.wait_for(end_patience) != std::future_status::ready)
      throw std::runtime_error("the tasks did not complete in time");
  }

  const bench_options& options_;
  growth_case things_;
  unsigned size_;
  bench_cluster cluster_;
  std::shared_ptr<client> client_;
  std::mt19937_64 random_{options_.seed};
};

}  // namespace

figures run_growth(const bench_options& options, const progress& tell) {
  std::vector<growth_case> cases = growth_cases(options.is_short);
  if (!options.only.empty())
    std::erase_if(cases, [&](const growth_case& one) { return case_name(one) != options.only; });
  if (cases.empty()) throw std::runtime_error("--only: there is no case named " + options.only);
  figures taken;
  for (std::size_t done = 0; done < cases.size(); ++done) {
    tell(done, cases.size());
    const growth_costs few = growth_run{options, cases[done], options.size}.measure();
    const growth_costs many = growth_run{options, cases[done], options.size * growth_factor}.measure();
    const std::string name = "growth_" + case_name(cases[done]);
    taken[name + "_task_cpu_us"] = many.task_us;
    taken[name + "_task_ratio"] = many.task_us / few.task_us;
    taken[name + "_status_ratio"] = many.status_us / few.status_us;
    taken[name + "_metrics_ratio"] = many.metrics_us / few.metrics_us;
    taken[name + "_lists_ratio"] = many.lists_us / few.lists_us;
  }
  return taken;
}

}  // namespace hive::bench
