// What hivectl says and does with odd input against a live node; tests/integration/programs/options_test.cpp holds the
// table of what it refuses.
#include <array>
#include <catch2/catch.hpp>
#include <chrono>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include <poll.h>
#include <pty.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/integration/support/node_fixture.hpp"
#include "tests/integration/support/terminal.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

bool has(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

std::string id_of(const finished& made) {
  REQUIRE(made.status == 0);
  return made.output.substr(0, made.output.find(' '));
}

std::string file_of(const node& server, const std::string& name, const std::string& text) {
  const auto path = server.folder() / name;
  std::ofstream(path) << text;
  return path.string();
}

std::string state_text_of(const node& server, const std::string& id) {
  const auto told = server.ctl({"task", "get", id, "-o", "json"});
  REQUIRE(told.status == 0);
  return nlohmann::json::parse(told.output).at("status").at("state").get<std::string>();
}

}  // namespace

TEST_CASE("the tasks of a plan that there is not are not found, not none") {
  const node server;
  const auto no_plan = id_of(server.ctl({"task", "create", "--type", "nobody-takes-it"}));
  for (const std::string& plan : {std::string("plan-0000000000099"), no_plan})
    CHECK(server.ctl({"task", "list", "--plan", plan}).status == exit_status(errc::not_found));
}

TEST_CASE("one bad id among good ones is told before anything is done or waited for") {
  const node server;
  const auto id = id_of(server.ctl({"task", "create", "--type", "nobody-takes-it"}));
  CHECK(server.ctl({"task", "wait", id, "nonsense"}, 60s).status == exit_status(errc::invalid_argument));
  CHECK(server.ctl({"task", "wait", id, "task-0000000000099"}, 60s).status == exit_status(errc::not_found));
  for (const char* const command : {"cancel", "retry", "purge"}) {
    INFO(command);
    CHECK(server.ctl({"task", command, id, "nonsense"}).status == exit_status(errc::invalid_argument));
    CHECK(state_text_of(server, id) == "queued");
  }
}

TEST_CASE("a wait that gives up says so with the option that it came from") {
  const node server;
  const auto id = id_of(server.ctl({"task", "create", "--type", "nobody-takes-it"}));
  for (const char* const limit : {"0", "100ms"}) {
    const auto ended = server.ctl({"task", "wait", id, "--for", limit}, 60s);
    INFO(ended.output);
    CHECK(ended.status == exit_status(errc::deadline_exceeded));
    CHECK(has(ended.output, "next:  wait longer with --for"));
    CHECK_FALSE(has(ended.output, "--timeout"));
  }
}

TEST_CASE("a payload and a result that are nested as deep as they can be are shown") {
  const node server;
  const auto worker = server.start_worker("w1", 1);
  constexpr std::size_t depth = 200'000;
  const auto file = file_of(server, "deep.json", std::string(depth, '[') + std::string(depth, ']'));
  const auto id = id_of(server.ctl({"task", "create", "--type", "noop", "--payload", "@" + file}));
  CHECK(server.ctl({"task", "wait", id}).status == 0);
  for (const char* const format : {"json", "yaml", "table"}) {
    INFO(format);
    const auto told = server.ctl({"task", "get", id, "-o", format});
    CHECK(told.status == 0);
    CHECK(has(told.output, id));
  }
  CHECK(server.ctl({"task", "result", id, "--stdout"}).status == 0);
}

TEST_CASE("a command reaches its process word for word, also one that looks like a list") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const auto id =
      id_of(server.ctl({"task", "create", "--", "printf", "<%s>", "[a,b]", "[]", "", "[ x ]", "--wait", "{}"}));
  CHECK(server.ctl({"task", "wait", id}, 60s).status == 0);
  CHECK(server.ctl({"task", "result", id, "--stdout"}).output == "<[a,b]><[]><><[ x ]><--wait><{}>");
}

TEST_CASE("what a task wrote cannot command the terminal that shows it") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const auto id = id_of(server.ctl({"task", "create", "--title", "\x1b[31mred", "--", "printf",
                                    R"(\033]0;title\007\033[31mred\r\n\302\2330m caf\303\251 \377 \177\ttab\n)"}));
  REQUIRE(server.ctl({"task", "wait", id}).status == 0);
  const std::string bytes =
      "\x1b]0;title\x07\x1b[31mred\r\n\xC2\x9B"
      "0m caf\xC3\xA9 \xFF \x7F\ttab\n";
  CHECK(server.ctl({"task", "logs", id}).output == bytes);  // byte for byte where nobody looks
  CHECK(server.ctl({"task", "result", id, "--stdout"}).output == bytes);
  // The terminal adds \r.
  const std::string shown = "^[]0;title^G^[[31mred\r\n<U+009B>0m caf\xC3\xA9 <FF> ^?\ttab\r\n";
  CHECK(on_terminal(server, {"task", "logs", id}) == shown);
  CHECK(on_terminal(server, {"task", "result", "--stdout", id}) == shown);
  CHECK(has(on_terminal(server, {"task", "logs", "--raw", id}), "\x1b[31mred"));
  CHECK(has(on_terminal(server, {"task", "result", "--raw", "--stdout", id}), "\x1b[31mred"));
  const auto told = on_terminal(server, {"task", "get", id});
  CHECK(has(told, " [31mred"));
  CHECK_FALSE(has(told, "\x1b[31mred"));
}

TEST_CASE("events of one's own need not be about a task or a plan") {
  const node server;
  CHECK(has(server.ctl({"events", "publish", "mail.sent", "--message", "to all", "--data", "{\"to\": 3}"}).output,
            "event "));
  const auto tailed = server.ctl({"events", "tail", "--from-start", "--no-follow", "--name", "mail.*"});
  INFO(tailed.output);
  CHECK(has(tailed.output, "mail.sent  to all"));
  CHECK_FALSE(has(tailed.output, "task-"));
  const auto json = server.ctl({"-o", "json", "events", "tail", "--from-start", "--no-follow", "--name", "mail.*"});
  CHECK_FALSE(has(json.output, "task_id"));
  CHECK(server.connect()->check()->violations().empty());
}

TEST_CASE("an id of another kind is answered with the command that takes it") {
  const node server;
  const auto task = id_of(server.ctl({"task", "create", "--type", "t"}));
  const auto file = file_of(server, "plan.yaml", "steps:\n- {name: a, type: t}\n");
  const auto plan = id_of(server.ctl({"plan", "submit", file}));
  const auto steps = server.ctl({"-o", "json", "task", "list", "--plan", plan});
  const auto step = nlohmann::json::parse(steps.output).at("tasks").at(0).at("id").get<std::string>();
  for (const char* const command : {"status", "graph", "pause", "cancel", "retry"}) {
    INFO(command);
    const auto of_task = server.ctl({"plan", command, task});
    CHECK(of_task.status == exit_status(errc::not_found));
    CHECK(has(of_task.output, "see hivectl task get " + task));
    CHECK(has(server.ctl({"plan", command, step}).output, "see hivectl plan status " + plan));
  }
  const std::string as_plan = "plan-" + plan.substr(5);
  CHECK(server.ctl({"plan", "status", as_plan}).status == 0);
  CHECK(has(server.ctl({"task", "get", as_plan}).output, "see hivectl plan status " + as_plan));
}

TEST_CASE("a plan file is checked without a node") {
  const temporary_folder folder;
  const auto check = [&](const std::string& text, std::vector<std::string> more = {}) {
    const auto path = (folder.path() / "plan.yaml").string();
    std::ofstream(path) << text;
    more.insert(more.begin(), {program("hivectl"), "plan", "submit", "--dry-run", path});
    return run(more, {"HIVE_ENDPOINT=127.0.0.1:1"});
  };
  const auto good = check("name: nightly\nsteps:\n- {name: a, run: x}\n- {name: b, run: x, needs: a}\n");
  INFO(good.output);
  CHECK(good.status == 0);
  CHECK(has(good.output, "nightly  2 steps, 1 needs: valid; nothing was submitted"));
  const auto json = check("name: nightly\nsteps:\n- {name: a, run: x}\n", {"-o", "json"});
  CHECK(nlohmann::json::parse(json.output).at("step_count") == 1);
  const std::vector<std::pair<std::string, std::string>> bad{
      {"steps:\n- {name: a, run: x, needs: b}\n", "there is no step 'b'"},
      {"steps:\n- {name: a, run: x, needs: b}\n- {name: b, run: x, needs: a}\n", "cycle"},
      {"steps:\n- {name: a, run: x, title: " + std::string(300, 't') + "}\n", "title"},
      {"steps:\n- {name: a, type: t, labels: {k: " + std::string(300, 'v') + "}}\n", "labels"},
      {"steps: []\n", "steps"},
  };
  for (const auto& [text, says] : bad) {
    INFO(text);
    const auto refused = check(text);
    INFO(refused.output);
    CHECK(refused.status == exit_status(errc::invalid_argument));
    CHECK(has(refused.output, says));
  }
}
