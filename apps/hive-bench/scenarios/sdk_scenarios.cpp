// The same task through each interface of the C++ SDK. Callers and worker are in this process, and each interface gets
// new nodes, so that none finds the tasks of another.
#include <algorithm>
#include <atomic>
#include <deque>
#include <future>
#include <vector>

#include "apps/hive-bench/load/load.hpp"
#include "apps/hive-bench/nodes/load_processes.hpp"
#include "client/caf.hpp"
#include "client/worker.hpp"

namespace hive::bench {

struct padded_input {
  std::string text;
};

}  // namespace hive::bench

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::bench::padded_input)

namespace hive::bench {
namespace {

using std::chrono::steady_clock;

constexpr task<int(padded_input)> answer_task{"answer"};
constexpr int answer = 42;

using answer_client = client_actor<int, padded_input>;

void check_answer(bool is_right) {
  if (!is_right) throw std::runtime_error("a task has ended with a wrong result");
}

void check_answer(const v1::Task& ended) { check_answer(ended.result().payload() == std::to_string(answer)); }

/// The figures of one interface, whose names begin with `name`.
struct measurement {
  std::string name;
  const bench_options& options;
  const progress& tell;
  figures& taken;

  /// Measures `call`, which runs one task and waits for its result: from options.clients threads, and then from one.
  void of_blocking(const std::function<void()>& call) const {
    call_from_threads(call, options.warm_up);
    of_all("_tasks_per_second", [&] { call_from_threads(call, options.count); });
    latency_histogram samples;
    const std::uint64_t singles = std::max<std::uint64_t>(options.count / 50, 10);
    for (std::uint64_t index = 0; index < singles; ++index) {
      const auto begun = monotonic_ns();
      call();
      samples.add(monotonic_ns() - begun);
      if (index % 100 == 0) tell(index, singles);
    }
    add_latencies(taken, name + "_latency", samples);
  }

  /// Measures `run`, which runs options.count tasks.
  void of_all(const std::string& suffix, const std::function<void()>& run) const {
    const auto start = steady_clock::now();
    run();
    taken[name + suffix] = static_cast<double>(options.count) / seconds_since(start);
  }

  void call_from_threads(const std::function<void()>& call, std::uint64_t count) const {
    std::atomic<std::uint64_t> next{0};
    std::vector<std::future<void>> threads(options.clients);
    for (auto& thread : threads) {
      thread = std::async(std::launch::async, [&] {
        while (next++ < count) call();
      });
    }
    for (auto& thread : threads) thread.get();
  }
};

/// Keeps options.in_flight tasks open from one thread: first as a create, and then as a wait.
void call_with_futures(client& connection, const v1::TaskSpec& spec, const bench_options& options) {
  std::deque<std::future<result<task_change>>> creates;
  std::deque<std::future<result<v1::Task>>> waits;
  const auto is_created = [&] { return creates.front().wait_for(duration{0}) == std::future_status::ready; };
  for (std::uint64_t sent = 0, done = 0; done < options.count; ++done) {
    for (; sent < std::min(options.count, done + options.in_flight); ++sent)
      creates.push_back(connection.async().create_task(spec));
    for (; !creates.empty() && (waits.empty() || is_created()); creates.pop_front())
      waits.push_back(connection.async().wait_task(take(creates.front().get()).id, end_patience));
    check_answer(take(waits.front().get()));
    waits.pop_front();
  }
}

void measure_untyped(const measurement& measure, const padded_input& input) {
  const bench_cluster cluster{measure.options};
  worker_options settings;
  settings.name = "untyped";
  settings.slots = measure.options.slots;
  settings.connection = bench_client_config(cluster.endpoints());
  worker serving{settings};
  serving.on(answer_task.type, [](task_context&) { return std::to_string(answer); });
  if (const auto started = serving.start(); !started) throw std::runtime_error(to_string(started.failure()));

  const auto connection = cluster.connect();
  const v1::TaskSpec spec = make_task(answer_task.type, encode(input));
  measure.of_blocking(
      [&] { check_answer(take(connection->wait_task(take(connection->create_task(spec)).id, end_patience))); });
  measure.of_all("_async_tasks_per_second", [&] { call_with_futures(*connection, spec, measure.options); });
}

void measure_typed(const measurement& measure, const padded_input& input) {
  const bench_cluster cluster{measure.options};
  app typed{"bench", {.endpoint = cluster.endpoints(), .slots = measure.options.slots}};
  typed.on(answer_task, [](const padded_input&) { return answer; });
  typed.start();
  measure.of_blocking([&] { check_answer(typed.run(answer_task, input) == answer); });
}

/// Sends a request for each answer that it gets, until none is left or one has failed.
struct request_loop {
  answer_client target;
  padded_input input;
  std::uint64_t left;
  std::string problem{};

  void ask(caf::event_based_actor* self) {
    if (left == 0 || !problem.empty()) return;
    --left;
    const auto on_answer = [this, self](int got) {
      if (got != answer) problem = "a task has ended with a wrong result";
      ask(self);
    };
    self->request(target, caf::infinite, input).then(on_answer, [this](caf::error& why) {
      problem = to_string(to_error(why));
    });
  }
};

/// Keeps options.in_flight requests open from one actor.
void call_from_actor(caf::actor_system& system, request_loop loop, const bench_options& options) {
  const caf::scoped_actor self{system};
  self->wait_for(system.spawn([&](caf::event_based_actor* asker) {
    for (unsigned index = 0; index < options.in_flight; ++index) loop.ask(asker);
  }));
  if (!loop.problem.empty()) throw std::runtime_error(loop.problem);
}

void measure_actors(const measurement& measure, const padded_input& input) {
  const bench_cluster cluster{measure.options};
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("sharing"));  // the default's idle threads poll, which delays each message
  caf::actor_system system{config};
  const auto serving = system.spawn(
      []() -> task_actor<int, padded_input>::behavior_type { return {[](const padded_input&) { return answer; }}; });
  app typed{"bench", {.endpoint = cluster.endpoints(), .slots = measure.options.slots}};
  typed.on(answer_task, to_actor(system, answer_task, serving));
  typed.start();

  const answer_client target = spawn_client(system, typed, answer_task);
  measure.of_blocking([&] {
    const caf::scoped_actor self{system};
    self->request(target, caf::infinite, input)
        .receive([](int got) { check_answer(got == answer); },
                 [](caf::error& why) { throw call_error{to_error(why)}; });
  });
  measure.of_all("_async_tasks_per_second", [&] {
    call_from_actor(system, {target, input, measure.options.count}, measure.options);
  });
}

}  // namespace

figures run_cpp_interfaces(const bench_options& options, const progress& tell) {
  const padded_input input{std::string(options.payload_bytes, 'x')};
  figures taken;
  measure_untyped({"untyped", options, tell, taken}, input);
  measure_typed({"typed", options, tell, taken}, input);
  measure_actors({"actor", options, tell, taken}, input);
  for (const std::string name : {"typed", "actor"}) {
    taken[name + "_throughput_ratio"] = taken.at(name + "_tasks_per_second") / taken.at("untyped_tasks_per_second");
    taken[name + "_latency_ratio"] = taken.at(name + "_latency_p50_us") / taken.at("untyped_latency_p50_us");
  }
  taken["actor_async_throughput_ratio"] =
      taken.at("actor_async_tasks_per_second") / taken.at("untyped_async_tasks_per_second");
  return taken;
}

}  // namespace hive::bench
