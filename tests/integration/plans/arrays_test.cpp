// Arrays: tasks and steps that run once for each item, with real nodes, workers and processes.
#include <algorithm>
#include <chrono>
#include <fstream>
#include <iterator>
#include <set>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/support/ask_hivectl.hpp"
#include "tests/lengths/sized.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

constexpr int status_not_completed = 3;

/// `hivectl OPTIONS -- sh -c SCRIPT`.
std::string started(const node& server, std::vector<std::string> options, const std::string& script) {
  options.insert(options.end(), {"--", "sh", "-c", script});
  return ask(server, std::move(options)).at("task_id").get<std::string>();
}

json ended(const node& server, const std::string& task) {
  const auto waited = server.ctl({"task", "wait", task, "--for", "60s"});
  CHECK((waited.status == 0 || waited.status == status_not_completed));
  return ask(server, {"task", "get", task});
}

std::string state_of(const json& task) { return task.at("status").at("state").get<std::string>(); }

/// What each item has written, in their order.
std::vector<std::string> outputs(const node& server, const std::string& array) {
  std::vector<std::string> texts;
  const json items = ask(server, {"task", "list", "--array", array, "--limit", "10000"});
  for (const json& item : items.at("tasks")) {
    std::string text = server.ctl({"task", "result", item.at("id"), "--stdout"}).output;
    if (text.ends_with('\n')) text.pop_back();
    texts.push_back(text);
  }
  return texts;
}

std::string file_with(const node& server, const std::string& name, const std::string& text) {
  const auto path = server.folder() / name;
  std::ofstream{path, std::ios::binary} << text;
  return path.string();
}

std::string saved_plan(const node& server, const std::string& text) { return file_with(server, "plan.yaml", text); }

std::string submitted(const node& server, const std::string& file, std::vector<std::string> options = {}) {
  options.insert(options.begin(), {"plan", "submit"});
  options.push_back(file);
  return ask(server, std::move(options)).at("plan_id").get<std::string>();
}

std::string example(const std::string& name) {
  return std::string{HIVE_SOURCE_FOLDER "/examples/plans/"} + name + ".yaml";
}

json step_of(const node& server, const std::string& plan, const std::string& name) {
  const json status = ask(server, {"plan", "status", "--steps", plan});
  for (const json& step : status.at("steps")) {
    if (step.at("name") == name) return step;
  }
  FAIL("there is no step " + name);
  return {};
}

}  // namespace

TEST_CASE("a command runs once for each number, line or item, which it finds in its environment") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const std::string tell = R"(echo "$HIVE_ITEM $HIVE_ITEM_INDEX/$HIVE_ITEM_COUNT")";

  const std::string numbers = started(server, {"task", "create", "--array", "7-9"}, tell);
  const json whole = ended(server, numbers);
  CHECK(state_of(whole) == "completed");
  CHECK(whole.at("items").at("completed") == 3);
  CHECK(outputs(server, numbers) == std::vector<std::string>{"7 0/3", "8 1/3", "9 2/3"});

  const std::string lines =
      started(server, {"task", "create", "--each-line", file_with(server, "lines", "a b\r\nc\n\n\"d\"")}, tell);
  CHECK(state_of(ended(server, lines)) == "completed");
  CHECK(outputs(server, lines) == std::vector<std::string>{"a b 0/3", "c 1/3", "\"d\" 2/3"});

  const std::string items = started(
      server, {"task", "create", "--from-json", file_with(server, "items", R"([1.5, {"a": [1]}, null])")}, tell);
  CHECK(state_of(ended(server, items)) == "completed");
  CHECK(outputs(server, items) == std::vector<std::string>{"1.5 0/3", R"({"a":[1]} 1/3)", "null 2/3"});

  const std::string alone = started(server, {"task", "create"}, R"(echo "${HIVE_ITEM-none}${HIVE_ITEM_INDEX-none}")");
  ended(server, alone);
  CHECK(server.ctl({"task", "result", alone, "--stdout"}).output == "nonenone\n");
}

TEST_CASE("what is no array is refused before anything is sent") {
  const node server;
  const auto refused = [&](std::vector<std::string> options) {
    options.insert(options.begin(), {"task", "create"});
    options.insert(options.end(), {"--", "true"});
    const auto done = server.ctl(options);
    CHECK(done.status != 0);
    return done.output;
  };
  CHECK(refused({"--array", "5-1"}).find("ends before it begins") != std::string::npos);
  CHECK(refused({"--array", "x"}).find("must be a range of numbers such as 1-1000") != std::string::npos);
  CHECK(refused({"--array", "1-1000001"}).find("more than 1000000") != std::string::npos);
  CHECK(refused({"--each-line", file_with(server, "empty", "")}).find("has no items") != std::string::npos);
  CHECK(refused({"--each-line", "/nowhere"}).find("cannot be opened") != std::string::npos);
  CHECK(refused({"--each-line", file_with(server, "latin", "\xe4\n")}).find("not valid UTF-8") != std::string::npos);
  CHECK(refused({"--from-json", file_with(server, "map", "{\n}")}).find("must hold a JSON list") != std::string::npos);
  CHECK(refused({"--max-parallel", "3"}).find("applies only to arrays") != std::string::npos);
  CHECK(refused({"--array", "1-3", "--max-failures", "101%"}).find("0% to 100%") != std::string::npos);
  CHECK(refused({"--array", "1-3", "--queue-timeout", "5s"}).find("cannot have a queue timeout") != std::string::npos);
  CHECK(ask(server, {"task", "list", "--count"}).value("total", 0) == 0);
}

TEST_CASE("no more items run at a time than may") {
  const node server;
  const auto worker = server.start_process_worker("runner", 8);
  const std::string folder = (server.folder() / "running").string();
  std::filesystem::create_directory(folder);
  // Each counts those that run beside it.
  const std::string script =
      "touch " + folder + "/$HIVE_ITEM; sleep 0.1; ls " + folder + " | wc -l; rm " + folder + "/$HIVE_ITEM";
  const std::string array = started(server, {"task", "create", "--array", "1-20", "--max-parallel", "3"}, script);
  CHECK(state_of(ended(server, array)) == "completed");
  for (const std::string& count : outputs(server, array)) CHECK(std::stoi(count) <= 3);

  const std::string plan =
      submitted(server, saved_plan(server, "max_parallel: 2\nsteps:\n- {name: a, array: 1-10, run: '" + script +
                                               "'}\n- {name: b, array: 11-20, run: '" + script + "'}\n"));
  CHECK(state_of(ended(server, plan)) == "completed");
  for (const char* const name : {"a", "b"}) {
    for (const std::string& count : outputs(server, step_of(server, plan, name).at("task_id")))
      CHECK(std::stoi(count) <= 2);
  }
}

TEST_CASE("an array fails with its items, goes on or stops, and runs those again that failed") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const std::string ready = (server.folder() / "ready").string();
  const std::string script = "echo ran >> " + ready + ".$HIVE_ITEM; test $((HIVE_ITEM % 3)) != 0 || test -e " + ready;
  const std::string all = started(server, {"task", "create", "--array", "1-9", "--max-attempts", "1"}, script);
  json is = ended(server, all);
  CHECK(state_of(is) == "failed");
  CHECK(is.at("status").at("reason") == "items_failed");
  CHECK(is.at("items").at("completed") == 6);
  CHECK(is.at("items").at("failed") == 3);

  const std::string few = started(
      server, {"task", "create", "--array", "1-9", "--max-attempts", "1", "--max-failures", "1", "--max-parallel", "1"},
      "exit 1");
  is = ended(server, few);
  CHECK(state_of(is) == "failed");
  CHECK(is.at("items").at("failed") == 2);
  CHECK(is.at("items").at("waiting") == 7);

  const std::string tolerated =
      started(server, {"task", "create", "--array", "1-9", "--max-attempts", "1", "--max-failures", "34%"}, script);
  CHECK(state_of(ended(server, tolerated)) == "completed");

  std::ofstream{ready} << "now";
  const std::string item = ask(server, {"task", "list", "--array", all, "--state", "failed"}).at("tasks")[0].at("id");
  CHECK(server.ctl({"task", "retry", item}).status == 0);
  CHECK(ended(server, all).at("items").at("failed") == 2);
  CHECK(server.ctl({"task", "purge", item}).output.find("purged with its array") != std::string::npos);
  CHECK(server.ctl({"task", "retry", all}).status == 0);
  CHECK(state_of(ended(server, all)) == "completed");
  const auto runs = [&](int number) {
    std::ifstream file{ready + "." + std::to_string(number)};
    return std::count(std::istreambuf_iterator<char>{file}, {}, '\n');
  };
  CHECK(runs(3) == runs(1) + 1);  // the tolerant array has run each once, too
  CHECK(server.ctl({"task", "purge", all}).status == 0);
  CHECK(eventually([&] { return server.ctl({"task", "get", item}).status == exit_status(errc::not_found); }, 10s));
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("a cancel stops the items that run, and starts no others") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const std::string array = started(server, {"task", "create", "--array", "1-1000000"}, "sleep 60");
  CHECK(eventually([&] { return ask(server, {"task", "get", array}).at("items").value("under_way", 0) >= 2; }, 10s));
  CHECK(server.ctl({"task", "explain", array}).output.find("999") != std::string::npos);
  CHECK(server.ctl({"task", "cancel", array}).status == 0);
  const json is = ended(server, array);
  CHECK(state_of(is) == "canceled");
  CHECK(is.at("items").at("waiting").get<int>() > 999'000);
}

TEST_CASE("nothing is lost when the node and a worker are killed in the middle of an array") {
  node server;
  auto first = server.start_process_worker("first", 4);
  const auto second = server.start_process_worker("second", 4);
  const std::string array =
      started(server, {"task", "create", "--array", "1-200", "--max-attempts", "1"}, "echo $HIVE_ITEM");
  CHECK(eventually([&] { return ask(server, {"task", "get", array}).at("items").value("completed", 0) >= 50; }, 30s));
  first.kill();
  server.kill();
  server.start();
  const json is = ended(server, array);
  CHECK(state_of(is) == "completed");
  CHECK(is.at("items").at("completed") == 200);
  const auto printed = outputs(server, array);
  for (int i = 0; i < 200; ++i) CHECK(printed[static_cast<std::size_t>(i)] == std::to_string(i + 1));
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("a plan that is paused in the middle of an array starts no item until it is resumed, and runs each once") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const std::string begun = (server.folder() / "begun").string();
  const std::string gate = (server.folder() / "gate").string();
  const auto numbers = [&] {
    std::ifstream file{begun};
    return std::multiset<int>{std::istream_iterator<int>{file}, {}};
  };
  // Whoever has begun by the 60th is under way when the plan is paused, and for as long as the gate is closed.
  const std::string plan = submitted(
      server, saved_plan(server, "steps:\n- name: many\n  array: 1-200\n  run: |\n    echo $HIVE_ITEM >> " + begun +
                                     "\n    while [ $HIVE_ITEM -ge 60 -a ! -e " + gate + " ]; do sleep 0.02; done\n"));
  REQUIRE(eventually([&] { return numbers().count(60) == 1; }));
  CHECK(ask(server, {"plan", "pause", plan}).at("status").at("state") == "paused");
  const auto items = [&] { return step_of(server, plan, "many").at("items"); };
  CHECK(items().value("under_way", 0) > 0);
  std::ofstream{gate} << "open";
  REQUIRE(eventually([&] { return items().value("under_way", 0) == 0; }));
  const auto before = numbers();
  CHECK(before.size() < 100);
  CHECK(items().at("completed") == before.size());
  // Came later than the items, and would be served behind them.
  const std::string other = started(server, {"task", "create"}, "true");
  CHECK(state_of(ended(server, other)) == "completed");
  CHECK(numbers() == before);

  CHECK(ask(server, {"plan", "resume", plan}).at("status").at("state") == "running");
  CHECK(state_of(ended(server, plan)) == "completed");
  CHECK(items().at("completed") == 200);
  std::multiset<int> all;
  for (int number = 1; number <= 200; ++number) all.insert(number);
  CHECK(numbers() == all);
}

TEST_CASE("who starts workers by the number of queued tasks sees the items that wait") {
  const node server;
  started(server, {"task", "create", "--array", "1-1000"}, "true");
  started(server, {"task", "create", "--array", "1-1000", "--max-parallel", "5"}, "true");
  started(server, {"task", "create"}, "true");
  const json types = ask(server, {"status"}).at("tasks");
  REQUIRE(types.size() == 1);
  CHECK(types[0].at("by_state").at("queued") == 1006);
  CHECK(ask(server, {"task", "list", "--state", "queued", "--count"}).at("total") == 1006);
  const std::string page = http_get(server.metrics_port(), "/metrics").body;
  CHECK(page.find(R"(hive_tasks{state="queued",type="process"} 1006)") != std::string::npos);
}

TEST_CASE("a matrix, and a map over a result") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const std::string matrix = submitted(server, example("test_matrix"));
  CHECK(state_of(ended(server, matrix)) == "completed");
  const json test = step_of(server, matrix, "test");
  CHECK(test.at("items").at("total") == 6);
  CHECK(test.at("items").at("failed") == 1);
  CHECK(
      server.ctl({"task", "result", matrix}).output ==
      R"("linux with Python 3.9, linux with Python 3.12, mac with Python 3.9, mac with Python 3.12, windows with Python 3.12\nfailed: [{\"system\":\"beos\",\"python\":\"2.7\"}]")");
  CHECK(server.ctl({"plan", "status", "--steps", matrix}).output.find("6 items: 1 failed") != std::string::npos);
  CHECK(server.ctl({"plan", "graph", matrix}).output.find("6 items") != std::string::npos);

  const std::string counts = submitted(server, example("word_counts"));
  CHECK(state_of(ended(server, counts)) == "completed");
  CHECK(server.ctl({"task", "result", counts}).output == "11");
}

TEST_CASE("items get the results of the steps before them, also large ones") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const std::string plan = submitted(
      server,
      saved_plan(server,
                 "steps:\n- {name: large, run: head -c 400000 /dev/zero | tr '\\0' x}\n- {name: small, run: echo 7}\n"
                 "- {name: use, needs: [large, small], array: 1-5, run: 'wc -c < $HIVE_INPUTS_DIR/large; cat "
                 "$HIVE_INPUTS_DIR/small'}\n"));
  CHECK(state_of(ended(server, plan)) == "completed");
  const auto printed = outputs(server, step_of(server, plan, "use").at("task_id"));
  CHECK(printed == std::vector<std::string>(5, "400000\n7"));
}

TEST_CASE("items whose expressions have no value fail without a worker, and the others run") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const std::string plan = submitted(
      server,
      saved_plan(
          server,
          "steps:\n- {name: a, array: 1-1000, max_failures: 999, argv: [echo, '${{ 1000 / (item / 1000) }}']}\n"));
  CHECK(state_of(ended(server, plan)) == "completed");
  const json items = step_of(server, plan, "a").at("items");
  CHECK(items.at("failed") == 999);
  CHECK(items.at("completed") == 1);
}

TEST_CASE("a step gets the results of all items, however many") {
  const node server;
  const auto worker = server.start_process_worker("runner", 8);
  const int items = sized(400, 4'000);
  const std::string count = std::to_string(items);
  const std::string text(static_cast<std::size_t>(800'000 / items), 'x');
  const std::string plan = submitted(
      server,
      saved_plan(server, "steps:\n- {name: many, array: 1-" + count + ", run: 'echo $HIVE_ITEM " + text + "'}\n" +
                             "- {name: many.jsonl, run: echo other}\n- name: join\n  needs: [many, many.jsonl]\n"
                             "  run: |\n    wc -l < $HIVE_INPUTS_DIR/many.jsonl; tail -1 $HIVE_INPUTS_DIR/many.jsonl; "
                             "cat $HIVE_INPUTS_DIR/%input-1; cat $HIVE_INPUTS_INDEX\n"));
  CHECK(state_of(ended(server, plan)) == "completed");
  const std::string output =
      server.ctl({"task", "result", step_of(server, plan, "join").at("task_id"), "--stdout"}).output;
  CHECK(output.starts_with(count + "\n{\"attempt\":1,\"exit_code\":0,\"item\":" + count +
                           ",\"json\":null,\"output\":\"" + count + " x"));
  CHECK(output.find("}\nother\n{") != std::string::npos);
}

TEST_CASE("each item of a step can ask for a worker of its own") {
  const node server;
  const auto linux_worker = server.start_process_worker("on_linux", 2, {}, {"--capability", "linux"});
  const auto mac_worker =
      server.start_process_worker("on_mac", 2, {}, {"--capability", "mac", "--label", "zone=north"});
  const std::string plan = submitted(server, saved_plan(server, R"(
params: {zone: north}
steps:
- {name: test, foreach: [arm, linux, mac, mac], requires: "${{ item }}", run: echo "$HIVE_ITEM"}
- {name: near, run: 'true', worker_labels: {zone: "${{ params.zone }}"}}
)"));
  const auto worker_of = [&](const json& task) {
    const auto id = task.at("status").value("worker_id", std::string{});
    return id.empty() ? id : ask(server, {"worker", "get", id}).at("spec").at("name").get<std::string>();
  };
  const std::string test = step_of(server, plan, "test").at("task_id");
  const std::string first = ask(server, {"task", "list", "--array", test}).at("tasks").at(0).at("id");
  for (const std::string at : {"1", "2", "3"}) {
    const json items = ask(server, {"task", "list", "--array", test});
    const json item = ended(server, items.at("tasks").at(std::stoul(at)).at("id"));
    CHECK(state_of(item) == "completed");
    CHECK(worker_of(item) == (at == "1" ? "on_linux" : "on_mac"));
  }
  const json near = ended(server, step_of(server, plan, "near").at("task_id"));
  CHECK(worker_of(near) == "on_mac");

  CHECK(server.ctl({"task", "explain", first}).output.find("No registered worker has") != std::string::npos);
  const std::string whole = server.ctl({"task", "explain", test}).output;
  CHECK(whole.find("hivectl task explain " + first) != std::string::npos);
  const auto arm_worker = server.start_process_worker("on_arm", 1, {}, {"--capability", "arm"});
  CHECK(worker_of(ended(server, first)) == "on_arm");
  CHECK(state_of(ended(server, plan)) == "completed");
  CHECK(outputs(server, test) == std::vector<std::string>{"arm", "linux", "mac", "mac"});
}

TEST_CASE("an array that no worker takes says why") {
  const node server;
  const std::string array = started(server, {"task", "create", "--array", "1-3", "--require", "gpu"}, "true");
  CHECK(server.ctl({"task", "explain", array}).output.find("No worker is registered.") != std::string::npos);
  const auto worker = server.start_process_worker("plain", 1);
  std::string lacking;
  REQUIRE(eventually([&] {
    lacking = server.ctl({"task", "explain", array}).output;
    return lacking.find("gpu") != std::string::npos;
  }));
  CHECK(lacking.find("3 of 3 items waiting") != std::string::npos);
}
