// Timeouts, cancels, lost connections and stopping workers, with real processes.
#include <catch2/catch.hpp>
#include <csignal>
#include <fstream>
#include <iterator>

#include "client/worker.hpp"
#include "tests/client/tcp_relay.hpp"
#include "tests/integration/support/ask_hivectl.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

std::string file_content(const std::filesystem::path& file) {
  std::ifstream in{file};
  return {std::istreambuf_iterator<char>{in}, {}};
}

worker_options options_for(const std::string& endpoint) {
  config::client_config settings;
  settings.endpoint = endpoint;
  worker_options options;
  options.name = "w";
  options.connection = settings;
  return options;
}

v1::TaskStatus current_status(client& connection, task_id id) { return connection.get_task(id)->status(); }

}  // namespace

TEST_CASE("a process that is slow to stop after its timeout does not overlap the next one") {
  const std::string shared = GENERATE("--limit", "--unique");
  const node server;
  const auto worker = server.start_process_worker("w", 4);
  ask(server, {"limit", "set", "db", "--max-running", "1"});
  const std::string trace = (server.folder() / "trace").string();
  REQUIRE(becomes(server, created(server, {}, "true"), "completed"));
  const auto slow = created(server, {shared, "db", "--total-timeout", "3s"},
                            "trap 'echo asked >> " + trace + "; sleep 1; echo stopped >> " + trace +
                                "; echo bye; exit 0' TERM; sleep 1000 & wait");
  REQUIRE(eventually([&] { return !file_content(trace).empty(); }));
  REQUIRE(becomes(server, created(server, {shared, "db"}, "echo next >> " + trace), "completed"));
  CHECK(file_content(trace) == "asked\nstopped\nnext\n");
  CHECK(ask(server, {"task", "get", slow})["status"]["reason"] == "total_timeout");
  CHECK(server.ctl({"task", "logs", slow}).output == "bye\n");
}

TEST_CASE("a cancel that was lost with a worker's connection arrives when it reconnects") {
  const node server{{"--set", "workers.grace_ms=60000"}};
  const auto client = server.connect();
  const std::string endpoint = server.endpoint();
  tcp_relay relay{static_cast<std::uint16_t>(std::stoi(endpoint.substr(endpoint.find(':') + 1)))};
  const process worker{{HIVE_TEST_WORKER, "w", "1"},
                       server.folder() / "w.log",
                       {"HIVE_ENDPOINT=127.0.0.1:" + std::to_string(relay.port())}};
  const task_id id = client->create_task(task_of("hang"))->id;
  REQUIRE(eventually([&] { return current_status(*client, id).state() == v1::TASK_STATE_RUNNING; }));
  relay.swallow_answers();
  REQUIRE(client->cancel_task(id, "", 1h));
  relay.cut();
  CHECK(eventually([&] { return current_status(*client, id).state() == v1::TASK_STATE_CANCELED; }));
  CHECK(client->get_worker("w")->session() > 1);
}

TEST_CASE("a worker with a grace of its own outlasts a pause that loses another") {
  const node server{{"--set", "workers.grace_ms=600"}};
  const auto client = server.connect();
  const process patient{
      {program("hive-worker"), "--name", "patient", "--grace", "10m", "--metadata", R"({"build": 7})"},
      server.folder() / "patient.log",
      server.environment()};
  const auto id = created(server, {}, "sleep 1000");
  REQUIRE(becomes(server, id, "running"));
  auto plain = server.start_process_worker("plain", 1);
  REQUIRE(eventually([&] { return client->get_worker("plain").has_value(); }));
  patient.signal(SIGSTOP);
  plain.signal(SIGSTOP);
  REQUIRE(eventually([&] { return client->get_worker("plain")->state() == v1::WORKER_STATE_LOST; }));
  CHECK(client->get_worker("patient")->state() == v1::WORKER_STATE_ACTIVE);
  CHECK(state_of(server, id) == "running");
  CHECK(ask(server, {"worker", "get", "patient"})["spec"]["metadata"]["build"] == 7);
  patient.signal(SIGCONT);
}

TEST_CASE("a worker beyond the maximum is refused at once") {
  const node server{{"--set", "workers.workers_max=1"}};
  ask(server, {"worker", "register", "first"});
  const auto refused = server.ctl({"worker", "register", "second"}, 20s);
  CHECK(refused.status == exit_status(errc::resource_exhausted));
  CHECK(refused.output.find("gave up") == std::string::npos);
  auto process = server.start_process_worker("third", 1);
  CHECK(process.wait(20s) == exit_status(errc::resource_exhausted));
}

TEST_CASE("a handler that gives up because its worker stops is queued again, unless it returns a result") {
  const std::string returned = GENERATE("", "null", "7");
  const node server;
  const auto client = server.connect();
  worker stopped{options_for(server.endpoint())};
  stopped.on("wait", [&returned](task_context& task) {
    eventually([&task] { return task.is_canceled(); });
    return returned;
  });
  REQUIRE(stopped.start());
  const task_id id = client->create_task(task_of("wait", 1))->id;
  REQUIRE(eventually([&] { return current_status(*client, id).state() == v1::TASK_STATE_RUNNING; }));
  stopped.stop();
  const auto expected = returned == "7" ? v1::TASK_STATE_COMPLETED : v1::TASK_STATE_QUEUED;
  CHECK(eventually([&] { return current_status(*client, id).state() == expected; }));
  CHECK(current_status(*client, id).failures() == 0);
  CHECK(current_status(*client, id).returns() == 0);
}

TEST_CASE("a process that exits with 0 when its worker stops it is queued again") {
  const node server;
  auto worker = server.start_process_worker("w", 1, {}, {"--drain-timeout", "100ms"});
  const auto ready = server.folder() / "ready";
  const auto id = created(server, {}, "trap 'exit 0' TERM; touch " + ready.string() + "; sleep 1000 & wait");
  REQUIRE(eventually([&] { return std::filesystem::exists(ready); }));
  worker.signal(SIGTERM);
  CHECK(worker.wait(30s) == 0);
  CHECK(becomes(server, id, "queued"));
}

TEST_CASE("a handler names the delay before its retry") {
  const node server;
  const auto client = server.connect();
  worker throttled{options_for(server.endpoint())};
  throttled.on("call", [](task_context&) -> task_outcome { throw task_error("too many requests", 10min); });
  REQUIRE(throttled.start());
  const task_id id = client->create_task(task_of("call"))->id;
  REQUIRE(eventually([&] { return current_status(*client, id).failures() == 1; }));
  const auto status = current_status(*client, id);
  CHECK(status.due_unix_ms() - status.updated_unix_ms() == 600'000);
}

TEST_CASE("a handler that does not stop is shown as hung") {
  const node server{{"--set", "tasks.cancel_grace_ms=100"}};
  const auto worker = server.start_worker("w", 1);
  const auto create = [&server](std::vector<std::string> options) {
    options.insert(options.begin(), {"task", "create", "--type", "stubborn", "--payload", "1000000"});
    return ask(server, options)["task_id"].get<std::string>();
  };
  const auto hung = create({"--run-timeout", "2s", "--max-attempts", "1"});
  REQUIRE(becomes(server, hung, "failed"));
  CHECK(explained(server, hung).find("the handler may be hung") != std::string::npos);
  CHECK(explained(server, create({})).find("hung handlers in 1 of its 1 slots") != std::string::npos);
  CHECK(ask(server, {"worker", "get", "w"})["hung"][0]["task_id"] == hung);
}
