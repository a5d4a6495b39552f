// Malformed plan files, configurations and command lines: each gets its own error. (tests/config and tests/apps hold
// the larger tables of files.)
#include <catch2/catch.hpp>
#include <fstream>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

struct bad_command {
  std::vector<std::string> arguments;
  int status;
  std::string says;
};

}  // namespace

TEST_CASE("a malformed command line or file ends with its exit status and says what is wrong") {
  node server;
  const auto file = [&](const std::string& name, const std::string& text) {
    const auto path = server.folder() / name;
    std::ofstream{path} << text;
    return path.string();
  };
  constexpr int usage = 2;
  const int invalid = exit_status(errc::invalid_argument);
  const int missing = exit_status(errc::not_found);
  const std::vector<bad_command> commands{
      {{"task"}, usage, "subcommand"},
      {{"nonsense"}, usage, "no command 'nonsense'"},
      {{"task", "get"}, usage, "required"},
      {{"task", "get", "task-zzz"}, invalid, "is not an id"},
      {{"task", "get", "worker-0000000000001"}, invalid, "see hivectl worker get"},
      {{"task", "get", "task-0000000000099"}, missing, "task-0000000000099"},
      {{"task", "cancel", "task-0000000000099"}, missing, "task-0000000000099"},
      {{"task", "retry", "task-0000000000099"}, missing, "task-0000000000099"},
      {{"task", "explain", "task-0000000000099"}, missing, "task-0000000000099"},
      {{"task", "logs", "task-0000000000099"}, missing, "task-0000000000099"},
      {{"task", "result", "task-0000000000099"}, missing, "task-0000000000099"},
      {{"task", "list", "-o", "xml"}, usage, "xml"},
      {{"plan", "status", "plan-0000000000099"}, missing, "0000000000099"},
      {{"plan", "pause", "plan-0000000000099"}, missing, "0000000000099"},
      {{"plan", "submit", "/no/such/file.yaml"}, missing, "/no/such/file.yaml"},
      {{"plan", "submit", file("empty.yaml", "")}, invalid, "empty.yaml"},
      {{"plan", "submit", file("scalar.yaml", "42\n")}, invalid, "scalar.yaml"},
      {{"plan", "submit", file("broken.yaml", "steps: [\n")}, invalid, "broken.yaml"},
      {{"plan", "submit", file("nosteps.yaml", "name: x\n")}, invalid, "steps"},
      {{"plan", "submit", file("typo.yaml", "name: x\nstep:\n - name: a\n   type: t\n")}, invalid, "steps"},
      {{"plan", "submit", file("need.yaml", "name: x\nsteps:\n - name: a\n   type: t\n   needs: [b]\n")}, invalid, "b"},
      {{"plan", "submit",
        file("cycle.yaml",
             "name: x\nsteps:\n - name: a\n   type: t\n   needs: [b]\n - name: b\n   type: t\n   needs: [a]\n")},
       invalid,
       "->"},
      {{"plan", "submit", file("bad.json", "{\"workflow\":{}}"), "--from", "wfformat"}, invalid, "bad.json"},
      {{"plan", "submit", file("latin.yaml", "steps:\n- name: caf\xE9\n  run: x\n")},
       invalid,
       "latin.yaml:2: steps[0].name: is not valid UTF-8"},
      {{"plan", "submit", file("latin.json", "{\"schemaVersion\":\n\"\xE9\"}"), "--from", "wfformat"},
       invalid,
       "latin.json:2: is not valid UTF-8"},
      {{"plan", "submit", file("label.yaml", "steps:\n- name: a\n  run: x\n  labels:\n    team: caf\xE9\n")},
       invalid,
       "label.yaml:5: steps[0].labels.team: is not valid UTF-8"},
      {{"plan", "submit", file("bell.yaml", "steps:\n- name: \"a\\x07\"\n  run: x\n")},
       invalid,
       "bell.yaml:2: steps[0].name: has a control character"},
      {{"plan", "submit", file("tag.yaml", "steps:\n- name: !mine a\n  run: x\n")},
       invalid,
       "tag.yaml:2: steps[0].name: the tag !mine is not supported"},
      {{"plan", "submit", file("tab.yaml", "steps:\n- name: a\n\trun: x\n")},
       invalid,
       "tab.yaml:3: is indented with a tab"},
      {{"plan", "submit", file("colon.yaml", "steps:\n- name: a\n  run: echo a: b\n")}, invalid, "put it in quotes"},
      {{"plan", "submit", file("words.yaml", "steps:\n- name: a\n  run: x\n  depends_on: b\n")},
       invalid,
       "words.yaml:4: steps[0].depends_on: unknown key; did you mean 'needs'?"},
      {{"plan", "submit", file("recorded.json", R"({"name":"w","schemaVersion":"1.5","workflow":{"tasks":[]}})")},
       invalid,
       "--from wfformat"},
      {{"plan", "graph", "plan-0000000000099", "-o", "svg"}, usage, "svg"},
      {{"events", "publish"}, usage, "required"},
      {{"worker", "drain"}, usage, "required"},
      {{"completion", "fish"}, usage, "fish"},
      {{"--endpoint", "nowhere", "status"}, invalid, "nowhere"},
      {{"--endpoint", "127.0.0.1:99999", "status"}, invalid, "99999"},
      {{"--timeout", "500ms", "--endpoint", "127.0.0.1:1", "status"}, exit_status(errc::unavailable), "127.0.0.1:1"},
  };
  for (const auto& each : commands) {
    std::string line = "hivectl";
    for (const auto& argument : each.arguments) line += " " + argument;
    INFO(line);
    const auto ended = server.ctl(each.arguments);
    INFO(ended.output);
    CHECK(ended.status == each.status);
    CHECK(ended.output.find(each.says) != std::string::npos);
  }

  const std::string folder = (server.folder() / "other").string();
  const std::vector<bad_command> starts{
      {{"--nonsense"}, usage, "nonsense"},
      {{"--data-dir"}, usage, "data-dir"},
      {{"--data-dir", folder, "--listen", "0.0.0.0:0"}, invalid, "loopback"},
      {{"--data-dir", folder, "--listen", "192.168.1.1:0"}, invalid, "loopback"},
      {{"--data-dir", folder, "--listen", "[::]:0"}, invalid, "loopback"},
      {{"--data-dir", folder, "--listen", "127.0.0.1"}, invalid, "listen"},
      {{"--data-dir", folder, "--listen", "127.0.0.1:70000"}, invalid, "70000"},
      {{"--data-dir", folder, "--set", "ledger.batch_commands_max=0"}, invalid, "batch_commands_max"},
      {{"--data-dir", folder, "--set", "ledger.no_such=1"}, invalid, "no_such"},
      {{"--data-dir", folder, "--set", "broken"}, invalid, "broken"},
      {{"--config", "/no/such/hive.toml"}, missing, "/no/such/hive.toml"},
      {{"--config", file("typo.toml", "[ledger]\nbatch_command_max = 1\n")}, invalid, "batch_commands_max"},
      {{"--config", file("type.toml", "[ledger]\nbatch_commands_max = \"many\"\n")}, invalid, "type.toml:2"},
      {{"--config", file("syntax.toml", "[ledger\n")}, invalid, "syntax.toml:1"},
      {{"--data-dir", "/proc/no-such-folder"}, -1, "/proc/no-such-folder"},
  };
  for (const auto& each : starts) {
    std::vector<std::string> arguments{program("hived")};
    std::string line = "hived";
    for (const auto& argument : each.arguments) line += " " + argument;
    arguments.insert(arguments.end(), each.arguments.begin(), each.arguments.end());
    INFO(line);
    const auto ended = run(arguments, {}, 20s);
    INFO(ended.output);
    // -1 in the table: any refusal will do.
    if (each.status == -1) {
      CHECK(ended.status > 0);
    } else {
      CHECK(ended.status == each.status);
    }
    CHECK(ended.output.find(each.says) != std::string::npos);
  }
  WARN(commands.size() + starts.size() << " malformed command lines and files");
  CHECK(server.connect()->create_task(task_of("fine")));
}
