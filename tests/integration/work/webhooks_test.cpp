// Events that are posted to others, and traces, with real processes and a receiver that fails.
#include <algorithm>
#include <catch2/catch.hpp>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "apps/hive-bench/nodes/free_ports.hpp"
#include "tests/apps/hived/outgoing/receiver.hpp"
#include "tests/integration/support/ask_hivectl.hpp"

using namespace hive;
using namespace hive::test;
using Catch::Contains;
using nlohmann::json;

namespace {

const std::vector<std::string> private_webhooks{"--set", "webhooks.allow_private_addresses=true"};

/// The numbers of the events that came, each as often as it came.
std::vector<std::uint64_t> numbers_of(const std::vector<http::request>& posts) {
  std::vector<std::uint64_t> numbers;
  for (const auto& post : posts) {
    const json body = json::parse(post.body);
    for (const json& event : body.at("events")) numbers.push_back(event.at("seq"));
  }
  return numbers;
}

/// All events of the log that the webhook asks for.
std::vector<std::uint64_t> wanted_numbers(const node& server, const std::string& name) {
  std::vector<std::uint64_t> numbers;
  const auto told = server.ctl({"events", "tail", "--no-follow", "--from-start", "--name", name, "-o", "json"});
  REQUIRE(told.status == 0);
  std::istringstream lines(told.output);
  for (std::string line; std::getline(lines, line);) numbers.push_back(json::parse(line).at("seq"));
  return numbers;
}

void create(const node& server, int count) {
  v1::TaskSpec spec = task_of("nobody");
  const auto client = server.connect();
  for (int i = 0; i < count; ++i) REQUIRE(client->create_task(spec));
}

}  // namespace

TEST_CASE("a webhook gets every event in order, though its receiver is away and the node is killed") {
  node server(private_webhooks);
  const auto port = bench::free_ports(1).front();
  std::vector<http::request> before;
  {
    receiver first(port);
    const auto made = ask(server, {"webhook", "create", "chat", first.url(), "--event", "task.created"});
    CHECK_THAT(made.at("secret").get<std::string>(), Contains("whsec_"));
    create(server, 250);
    before = first.wait([](const auto& posts) { return numbers_of(posts).size() >= 250; });
    CHECK(before.size() >= 3);  // 100 events a post at most
  }
  create(server, 100);
  REQUIRE(eventually([&] { return ask(server, {"webhook", "show", "chat"}).at("failures").get<int>() > 0; }));
  CHECK_THAT(server.ctl({"webhook", "list"}).output, Contains("failing"));
  server.kill();
  server.start();
  create(server, 50);
  receiver second(port);
  const auto after = second.wait([](const auto& posts) { return numbers_of(posts).size() >= 150; });

  std::vector<std::uint64_t> all = numbers_of(before);
  const auto late = numbers_of(after);
  all.insert(all.end(), late.begin(), late.end());
  CHECK(std::is_sorted(all.begin(), all.end()));
  all.erase(std::unique(all.begin(), all.end()), all.end());
  CHECK(all == wanted_numbers(server, "task.created"));
  CHECK(after.front().header("Hive-Signature").starts_with("t="));
}

TEST_CASE("a webhook is paused, goes on, begins again and is deleted") {
  const node server(private_webhooks);
  receiver target;
  ask(server, {"webhook", "create", "chat", target.url(), "--event", "task.*", "--type", "nobody", "--secret", "s"});
  create(server, 1);
  target.wait(1);
  REQUIRE(eventually([&] { return ask(server, {"webhook", "show", "chat"}).at("events_delivered") == 2; }));
  CHECK(ask(server, {"webhook", "pause", "chat", "--message", "upgrade"}).at("is_paused") == true);
  CHECK_THAT(server.ctl({"webhook", "show", "chat"}).output, Contains("upgrade") && Contains("status 204"));
  create(server, 1);
  CHECK(server.ctl({"webhook", "resume", "chat", "--after", "e0"}).status == 0);
  const auto posts = target.wait([](const auto& all) { return numbers_of(all).size() >= 6; });
  CHECK(std::set<std::uint64_t>{numbers_of(posts)[0], numbers_of(posts)[2]}.size() == 1);  // the first one came again
  CHECK(server.ctl({"webhook", "resume", "chat", "--after", "soon"}).status == 2);
  CHECK(server.ctl({"webhook", "delete", "chat"}).status == 0);
  CHECK(server.ctl({"webhook", "show", "chat"}).status == exit_status(errc::not_found));
}

TEST_CASE("webhooks do not reach the node's own machine unless they may") {
  const node server;
  receiver target;
  const auto refused = server.ctl({"webhook", "create", "chat", target.url()});
  CHECK(refused.status == exit_status(errc::invalid_argument));
  CHECK_THAT(refused.output, Contains("webhooks.allow_private_addresses"));
}

TEST_CASE("a plan of shell steps is a trace, with each attempt and what the processes know of it") {
  receiver collector(0, 200);
  const node server({"--set", "tracing.endpoint=" + collector.url("/v1/traces")});
  const auto worker = server.start_process_worker("anna", 2);
  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file} << "name: nightly\n"
                         "steps:\n"
                         "  - {name: fetch, run: 'printf %s \"$TRACEPARENT\"'}\n"
                         "  - {name: sum, needs: fetch, retry: {max_attempts: 2, backoff: 10ms},\n"
                         "     run: '[ \"$HIVE_ATTEMPT\" = 2 ]'}\n";
  const auto plan = ask(server, {"plan", "submit", "--wait", file.string()});
  std::map<std::string, json> spans;  // by id
  const auto collect = [&](const std::vector<http::request>& posts) {
    spans.clear();
    for (const auto& post : posts) {
      const json body = json::parse(post.body);
      for (const json& one : body.at("resourceSpans").at(0).at("scopeSpans").at(0).at("spans"))
        spans[one.at("spanId")] = one;
    }
    return std::any_of(spans.begin(), spans.end(),
                       [](const auto& one) { return one.second.at("name") == "plan nightly"; });
  };
  collect(collector.wait(collect));
  const auto named = [&](const std::string& name) {
    for (const auto& [id, one] : spans) {
      if (one.at("name") == name) return one;
    }
    FAIL("there is no span " << name);
    return json{};
  };
  const json root = named("plan nightly");
  CHECK_FALSE(root.contains("parentSpanId"));
  CHECK(named("fetch").at("parentSpanId") == root.at("spanId"));
  CHECK(named("sum").at("parentSpanId") == root.at("spanId"));
  int runs = 0;
  int links = 0;
  for (const auto& [id, one] : spans) {
    CHECK(one.at("traceId") == root.at("traceId"));
    if (one.contains("parentSpanId")) CHECK(spans.contains(one.at("parentSpanId")));
    if (one.at("name") == "run") ++runs;
    if (one.contains("links")) ++links;
  }
  CHECK(runs == 3);
  CHECK(links == 1);
  // The process knows the span of its own run.
  const auto steps = ask(server, {"plan", "status", "--steps", plan.at("id")}).at("steps");
  const auto known = server.ctl({"task", "result", "--stdout", steps.at(0).at("task_id")}).output;
  REQUIRE(known.size() >= 55);
  CHECK(known.substr(3, 32) == root.at("traceId").get<std::string>());
  CHECK(spans.at(known.substr(36, 16)).at("name") == "run");
}

TEST_CASE("what a process creates with hivectl belongs to the trace that it is a part of") {
  const node server;
  const std::string trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  REQUIRE(::setenv("TRACEPARENT", trace.c_str(), 1) == 0);
  const auto task = created(server, {}, "true");
  ::unsetenv("TRACEPARENT");
  CHECK(ask(server, {"task", "get", task}).at("spec").at("trace_parent") == trace);
}
