#include <atomic>
#include <deque>
#include <nlohmann/json.hpp>

#include "apps/hive-bench/load/background.hpp"
#include "apps/hive-bench/load/http_client.hpp"
#include "apps/hive-bench/load/load.hpp"

namespace hive::bench {
namespace {

using std::chrono::steady_clock;
using json = nlohmann::json;

/// `callers` threads do `once` until all of `count` are taken; per second.
template <class Make>
double rate_of(unsigned callers, std::uint64_t count, const Make& make_caller) {
  std::atomic<std::uint64_t> next{0};
  const auto start = steady_clock::now();
  std::deque<background> threads;
  for (unsigned i = 0; i < callers; ++i) {
    threads.emplace_back([&next, count, once = make_caller()]() mutable {
      while (next++ < count) once();
    });
  }
  for (auto& one : threads) one.finish();
  return static_cast<double>(count) / seconds_since(start);
}

std::string spec_text(const std::string& type, unsigned payload_bytes) {
  return json{{"type", type}, {"payload", std::string(payload_bytes, 'x')}}.dump();
}

/// A worker that claims, and reports all that it got in one request, without doing anything.
std::uint64_t work_once(http_client& connection, const std::string& session, unsigned slots) {
  const auto claimed = json::parse(connection.ask("POST", session + "/claim?wait=1s", R"({"running": []})"));
  json reports = json::array();
  for (const auto& task : claimed.at("tasks"))
    reports.push_back(
        {{"task_id", task.at("task_id")}, {"attempt", task.at("attempt")}, {"completed", json::object()}});
  if (reports.empty()) return 0;
  const std::uint64_t done = reports.size();
  connection.ask("POST", session + "/reports", json{{"reports", std::move(reports)}, {"prefetch", slots}}.dump());
  return done;
}

}  // namespace

// Single creates from many connections, and as many calls of the SDK at a time, in one run.
figures run_http_create(const bench_options& options, const progress& tell) {
  bench_cluster cluster{options};
  const std::uint16_t port = cluster.node(0).http_port();
  const std::string spec = spec_text("noop", options.payload_bytes);
  const auto over_http = [&](std::uint64_t count) {
    return rate_of(options.clients, count, [&] {
      return [connection = std::make_shared<http_client>(port), &spec] { connection->ask("POST", "/tasks", spec); };
    });
  };
  const auto connection = cluster.connect();
  const auto over_sdk = [&](std::uint64_t count) {
    return rate_of(options.clients, count,
                   [&] { return [&] { take(connection->create_task(task_of("noop", {}, options.payload_bytes))); }; });
  };
  over_http(options.warm_up);
  over_sdk(options.warm_up);
  tell(0, 2);
  const double http = over_http(options.count);
  tell(1, 2);
  const double sdk = over_sdk(options.count);
  return {{"http_create_tasks_per_second", http},
          {"http_create_sdk_tasks_per_second", sdk},
          {"http_create_ratio", http / sdk}};
}

// Tasks that are there already, through one worker that claims over HTTP.
figures run_http_claim(const bench_options& options, const progress& tell) {
  bench_cluster cluster{options};
  create_in_batches(cluster, options, "noop", options.count, tell);
  http_client connection(cluster.node(0).http_port());
  const auto opened =
      json::parse(connection.ask("POST", "/sessions", json{{"name", "bench"}, {"slots", options.slots}}.dump()));
  const std::string session = "/sessions/" + opened.at("session_id").get<std::string>();
  const auto start = steady_clock::now();
  for (std::uint64_t done = 0; done < options.count; tell(done, options.count))
    done += work_once(connection, session, options.slots);
  return {{"http_claim_tasks_per_second", static_cast<double>(options.count) / seconds_since(start)}};
}

// Many clients that follow events of which none comes: what each takes of the node, and what they do to a dispatch.
figures run_sse(const bench_options& options, const progress& tell) {
  bench_cluster cluster{options};
  cluster.start_workers(1, 1);
  const auto connection = cluster.connect();
  const auto dispatch = [&] {
    return measure_dispatch(*connection, 0, [&](std::uint64_t done) { return done >= options.count; });
  };
  dispatch();
  figures taken;
  add_latencies(taken, "sse_alone_dispatch_latency", dispatch());
  const auto memory_before = cluster.server_memory_bytes();
  std::deque<http_client> streams;
  while (streams.size() < options.subscribers) {
    streams.emplace_back(cluster.node(0).http_port()).open_stream("/events?name=nothing.happens");
    tell(streams.size(), options.subscribers);
  }
  taken["sse_server_bytes_per_stream"] =
      (static_cast<double>(cluster.server_memory_bytes()) - static_cast<double>(memory_before)) /
      static_cast<double>(options.subscribers);
  add_latencies(taken, "sse_dispatch_latency", dispatch());
  taken["sse_dispatch_p99_ratio"] = taken["sse_dispatch_latency_p99_us"] / taken["sse_alone_dispatch_latency_p99_us"];
  return taken;
}

}  // namespace hive::bench
