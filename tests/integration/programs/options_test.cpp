// Every option of every program is given what nobody can have meant: nothing, zero, less than zero, too much, a folder
// for a file, an id of another kind, text for a number. Each is refused with the option's name and changes nothing.
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr int usage = 2;
constexpr int invalid = 11;
constexpr int missing = 12;

/// A command line that must be refused.
struct bad_line {
  std::vector<std::string> arguments;
  int status;
  std::string says;
};

using words = std::vector<std::string>;

words operator+(words left, const words& right) {
  left.insert(left.end(), right.begin(), right.end());
  return left;
}

/// An option of a command, and the values that it must refuse.
struct bad_option {
  std::string command;  // words with blanks between them
  std::string option;
  std::vector<std::string> values;
  int status = usage;
  std::string says = {};  // empty: the option's name
};

words split(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>{stream}, {}};
}

std::vector<bad_line> lines_of(const std::vector<bad_option>& options) {
  std::vector<bad_line> lines;
  for (const auto& one : options) {
    for (const auto& value : one.values)
      lines.push_back(
          {split(one.command) + words{one.option, value}, one.status, one.says.empty() ? one.option : one.says});
  }
  return lines;
}

void check_refused(const std::vector<bad_line>& lines, const words& environment) {
  for (const auto& one : lines) {
    std::string line;
    for (const auto& argument : one.arguments) line += " '" + argument.substr(0, 80) + "'";
    INFO(line);
    auto arguments = one.arguments;
    arguments.front() = program(arguments.front());
    const auto ended = run(arguments, environment);
    INFO(ended.output.substr(0, 2'000));
    CHECK(ended.status == one.status);
    CHECK(ended.output.find(one.says) != std::string::npos);
    CHECK(ended.output.find("internal") == std::string::npos);
  }
}

const std::vector<std::string> not_counts{"", "0", "-1", "1.5", "many", "010", "0x10", "99999999999999999999"};
const std::vector<std::string> not_durations{"5", "-1s", "soon", "1e3s", "nan", "99999d", "0.1ms"};
const std::string long_name(129, 'x');
const std::string worker_kind = "worker-0000000000001";
const std::string plan_kind = "plan-0000000000001";
const std::string task_kind = "task-0000000000001";

std::vector<bad_option> task_options(const std::string& folder) {
  return {
      {"hivectl task create", "--type", {long_name}, invalid, "spec.type"},
      {"hivectl task create --type t", "--title", {std::string(257, 't')}, invalid, "spec.title"},
      {"hivectl task create --type t", "--payload", {"@" + folder}, invalid, "is a folder"},
      {"hivectl task create --type t", "--payload", {"@", "@/no/such/file"}, missing, "cannot be opened"},
      {"hivectl task create --type t", "--content-type", {long_name}, invalid, "content_type"},
      {"hivectl task create --type t", "--priority", {"", "high", "1.5", "99999999999", "010", "--1"}},
      {"hivectl task create --type t", "--require", {""}},
      {"hivectl task create --type t", "--require", {long_name}, invalid, "required_capabilities"},
      {"hivectl task create --type t", "--label", {""}},
      {"hivectl task create --type t", "--label", {"x", "=x"}, invalid, "KEY=VALUE"},
      {"hivectl task create --type t", "--worker-label", {""}},
      {"hivectl task create --type t", "--worker-label", {"x", "=x"}, invalid, "KEY=VALUE"},
      {"hivectl task create --type t", "--delay", {"5", "soon", "99999d"}, invalid},
      {"hivectl task create --type t",
       "--max-attempts",
       {"", "-1", "1.5", "many", "010", "0x10", "99999999999999999999"}},
      {"hivectl task create --type t", "--max-attempts", {"1001"}},
      {"hivectl task create --type t", "--backoff", {"5", "soon", "99999d"}, invalid},
      {"hivectl task create --type t", "--queue-timeout", {"5", "soon"}, invalid},
      {"hivectl task create --type t", "--run-timeout", {"5", "soon"}, invalid},
      {"hivectl task create --type t", "--total-timeout", {"5", "soon"}, invalid},
      {"hivectl task create --type t", "--key", {long_name}, invalid, "idempotency_key"},
      {"hivectl task list", "--state", {""}},
      {"hivectl task list", "--state", {"done", "failed,done"}, invalid, "there is no state 'done'"},
      {"hivectl task list", "--label", {"x"}, invalid, "KEY=VALUE"},
      {"hivectl task list", "--plan", {worker_kind}, invalid, "hivectl worker get"},
      {"hivectl task list", "--worker", {"nobody"}, missing, "nobody"},
      {"hivectl task list", "--worker", {task_kind}, invalid, "hivectl task get"},
      {"hivectl task list", "--limit", not_counts},
      {"hivectl task list", "--limit", {"1000001"}},
      {"hivectl task cancel " + task_kind, "--grace", {"5", "soon"}, invalid},
      {"hivectl task cancel", "--type", {""}},
      {"hivectl task wait " + task_kind, "--for", {"5", "soon"}, invalid},
  };
}

std::vector<bad_option> other_options(const std::string& folder, const std::string& plan) {
  return {
      {"hivectl status", "--endpoint", {"nowhere", "127.0.0.1:99999", ":", "127.0.0.1:1,b", ","}, invalid, "endpoint"},
      {"hivectl status", "--timeout", not_durations},
      {"hivectl status", "--timeout", {"0"}, invalid, "timeout"},
      {"hivectl status", "--output", {"", "xml"}},
      {"hivectl plan submit " + plan, "--from", {"", "dax"}},
      {"hivectl plan submit --from wfformat " + plan, "--time-scale", {"", "nan", "inf", "fast", "0x1"}},
      {"hivectl plan submit --from wfformat " + plan, "--time-scale", {"1001"}, invalid, "time scale"},
      {"hivectl plan submit " + plan, "--parent", {"nonsense"}, invalid, "--parent"},
      {"hivectl plan submit " + plan, "--parent", {worker_kind}, invalid, "hivectl worker get"},
      {"hivectl plan submit " + plan, "--title", {std::string(257, 't')}, invalid, "title"},
      {"hivectl plan submit " + plan, "--key", {long_name}, invalid, "idempotency_key"},
      {"hivectl plan list", "--state", {"queued"}, invalid, "there is no state 'queued'"},
      {"hivectl plan list", "--state", {""}},
      {"hivectl plan list", "--limit", not_counts},
      {"hivectl plan graph " + plan, "--output", {"", "svg"}},
      {"hivectl plan graph " + plan, "--from", {"", "dax"}},
      {"hivectl plan graph --from wfformat " + plan, "--time-scale", {"", "nan"}},
      {"hivectl plan submit " + plan, "--time-scale", {"2"}, usage, "--from"},
      {"hivectl plan submit --parent 1 " + plan, "--title", {"a title"}},
      {"hivectl tls rotate --authority", "n1", {"n2"}, usage, "excludes"},
      {"hivectl worker list", "--limit", not_counts},
      {"hivectl events tail --no-follow", "--name", {""}},
      {"hivectl events tail --no-follow", "--name", {"*.*"}, invalid, "name"},
      {"hivectl events tail --no-follow", "--task", {plan_kind}, invalid, "hivectl plan status"},
      {"hivectl events tail --no-follow", "--task", {"x"}, invalid},
      {"hivectl events tail --no-follow", "--plan", {worker_kind}, invalid, "hivectl worker get"},
      {"hivectl events tail --no-follow", "--worker", {"nobody"}, missing, "nobody"},
      {"hivectl events tail --no-follow", "--type", {""}},
      {"hivectl events tail --no-follow", "--after", {"", "-1", "x", "010"}},
      {"hivectl events tail --no-follow", "--limit", {"", "-1", "1.5", "many", "010", "0x10", "99999999999999999999"}},
      {"hivectl events publish report.mailed", "--task", {""}},
      {"hivectl events publish report.mailed", "--task", {plan_kind}, invalid, "hivectl plan status"},
      {"hivectl events publish report.mailed", "--plan", {worker_kind}, invalid, "hivectl worker get"},
      {"hivectl events publish report.mailed", "--data", {std::string((64 << 10) + 1, 'd')}, invalid, "data"},
      {"hivectl tls init demo", "--dir", {""}},
      {"hivectl tls init demo --dir " + folder + "/tls", "--days", {"", "0", "-1", "36501", "1.5", "x"}},
      {"hivectl tls issue node n --dir " + folder + "/tls", "--days", {"0", "-1"}},
      {"hivectl tls issue node n --dir " + folder + "/tls", "--host", {""}},
      {"hivectl tls rotate --dir " + folder + "/tls", "--days", {"0", "-1"}},
      {"hivectl cluster add 4 127.0.0.1:1", "--for", {"", "5", "soon"}},
      {"hivectl cluster recover --node-id 1 --endpoint h:1", "--data-dir", {""}},
      {"hivectl cluster recover --data-dir " + folder + " --endpoint h:1",
       "--node-id",
       {"0", "-1", "x"},
       usage,
       "NODE_ID"},
      {"hivectl cluster recover --data-dir " + folder + " --endpoint h:1", "--node-id", {""}},
      {"hivectl cluster recover --data-dir " + folder + " --node-id 1",
       "--endpoint",
       {"", "nonsense"},
       usage,
       "ENDPOINT"},
      {"hivectl restore /no/such/backup", "--data-dir", {""}},
      {"hivectl debug log --values", "--data-dir", {""}},
  };
}

std::vector<bad_line> arguments_of_commands(const std::string& folder, const std::string& plan) {
  return {
      {{"hivectl", "task", "get", ""}, usage, "id"},
      {{"hivectl", "task", "get", "0"}, invalid, "is not an id"},
      {{"hivectl", "task", "get", "-1"}, invalid, "is not an id"},
      {{"hivectl", "task", "get", plan_kind}, invalid, "hivectl plan status " + plan_kind},
      {{"hivectl", "task", "get", worker_kind}, invalid, "hivectl worker get " + worker_kind},
      {{"hivectl", "task", "logs", worker_kind}, invalid, "hivectl worker get"},
      {{"hivectl", "task", "result", plan_kind}, invalid, "hivectl plan status"},
      {{"hivectl", "task", "explain", plan_kind}, invalid, "hivectl plan status"},
      {{"hivectl", "plan", "status", worker_kind}, invalid, "hivectl worker get"},
      {{"hivectl", "plan", "graph", worker_kind}, invalid, "hivectl worker get"},
      {{"hivectl", "plan", "pause", worker_kind}, invalid, "hivectl worker get"},
      {{"hivectl", "plan", "submit", folder}, invalid, "folder"},
      {{"hivectl", "plan", "submit", "--dry-run", folder}, invalid, "folder"},
      {{"hivectl", "plan", "graph", folder}, invalid, "folder"},
      {{"hivectl", "plan", "submit", ""}, usage, "file"},
      {{"hivectl", "plan", "submit", "--dry-run", "--wait", plan}, usage, "--dry-run"},
      {{"hivectl", "worker", "get", task_kind}, invalid, "hivectl task get " + task_kind},
      {{"hivectl", "worker", "drain", plan_kind}, invalid, "hivectl plan status"},
      {{"hivectl", "worker", "get", ""}, usage, "worker"},
      {{"hivectl", "events", "publish", ""}, usage, "name"},
      {{"hivectl", "events", "publish", "Not A Name"}, invalid, "name"},
      {{"hivectl", "events", "publish", "a.b", "--task", task_kind, "--plan", task_kind}, usage, "--plan"},
      {{"hivectl", "backup", ""}, usage, "FILE"},
      {{"hivectl", "backup", folder}, exit_status(errc::already_exists), folder},
      {{"hivectl", "backup", "--overwrite", folder}, invalid, "regular file"},
      {{"hivectl", "backup", "/no/such/folder/file"}, missing, "/no/such/folder"},
      {{"hivectl", "restore", "/no/such/backup", "--data-dir", folder + "/new"}, missing, "/no/such/backup"},
      {{"hivectl", "restore", folder, "--data-dir", folder + "/new"}, invalid, folder},
      {{"hivectl", "debug", "log", "--data-dir", "/no/such/folder"}, missing, "/no/such/folder"},
      {{"hivectl", "tls", "init", ""}, usage, "CLUSTER"},
      {{"hivectl", "tls", "show", "--dir", "/no/such/folder"}, missing, "/no/such/folder"},
      {{"hivectl", "tls", "show", "--dir", plan}, missing, plan},
      {{"hivectl", "cluster", "promote", ""}, usage, "NODE_ID"},
      {{"hivectl", "cluster", "demote", task_kind}, usage, "NODE_ID"},
      {{"hivectl", "completion", ""}, usage, "shell"},
      // a name that is nearly one
      {{"hivectl", "task", "create", "--max-attempt", "3", "--type", "t"}, usage, "did you mean '--max-attempts'?"},
      {{"hivectl", "task", "list", "--lmit", "3"}, usage, "did you mean '--limit'?"},
      {{"hivectl", "--endpiont", "127.0.0.1:1", "status"}, usage, "did you mean '--endpoint'?"},
      {{"hivectl", "status", "--ouput", "json"}, usage, "did you mean '--output'?"},
      {{"hivectl", "task", "get", "--nonsense"}, usage, "there is no option '--nonsense'"},
      {{"hivectl", "task", "logs", "1", "-x"}, usage, "there is no option '-x'"},
      // what a shell makes of a variable that is not set
      {{"hivectl", "--endpoint=", "status"}, usage, "--endpoint= has no value"},
      {{"hivectl", "task", "create", "--type", "t", "--key="}, usage, "--key= has no value"},
  };
}

/// What is in the node; the same before and after whatever was refused.
std::string contents(const node& server) {
  return server.ctl({"task", "list", "-o", "json"}).output + server.ctl({"plan", "list", "-o", "json"}).output +
         server.ctl({"events", "tail", "--from-start", "--no-follow"}).output;
}

}  // namespace

TEST_CASE("no option of hivectl takes what nobody can have meant") {
  const node server;
  const auto folder = server.folder() / "folder";
  std::filesystem::create_directory(folder);
  const auto plan = (server.folder() / "plan.yaml").string();
  std::ofstream(plan) << "steps:\n- {name: a, run: x}\n";
  const auto before = contents(server);
  check_refused(lines_of(task_options(folder.string())), server.environment());
  check_refused(lines_of(other_options(folder.string(), plan)), server.environment());
  check_refused(arguments_of_commands(folder.string(), plan), server.environment());
  CHECK(contents(server) == before);
  CHECK(std::filesystem::is_empty(folder));
}

TEST_CASE("no option of hive-worker takes what nobody can have meant") {
  const node server;
  const auto folder = server.folder().string();
  const std::vector<bad_option> options{
      {"hive-worker", "--name", {long_name}, invalid, "name"},
      {"hive-worker", "--slots", not_counts},
      {"hive-worker", "--slots", {"4097"}},
      {"hive-worker", "--prefetch-max", {"", "-1", "4097", "x", "010"}},
      {"hive-worker", "--capability", {""}},
      {"hive-worker", "--capability", {long_name}, invalid, "capabilities"},
      {"hive-worker", "--label", {""}},
      {"hive-worker", "--label", {"x", "=x"}, invalid, "KEY=VALUE"},
      {"hive-worker", "--queue", {""}},
      {"hive-worker", "--queue", {long_name}, invalid, "queues"},
      {"hive-worker", "--role", {std::string(65, 'r')}, invalid, "role"},
      {"hive-worker", "--endpoint", {"nowhere", "127.0.0.1:99999"}, invalid, "endpoint"},
      {"hive-worker", "--drain-timeout", {"5", "soon", "99999d"}, invalid},
      {"hive-worker", "--drain-timeout", {""}},
      {"hive-worker", "--kill-grace", {"5", "soon", "99999d"}, invalid},
      {"hive-worker", "--kill-grace", {""}},
  };
  check_refused(lines_of(options), server.environment());
  check_refused({{{"hive-worker", "--solts", "3"}, usage, "did you mean '--slots'?"},
                 {{"hive-worker", "--name="}, usage, "--name="}},
                server.environment());
  check_refused({{{"hive-worker"}, invalid, folder}}, {"HIVE_CONFIG=" + folder});
  check_refused({{{"hive-worker"}, missing, "/no/such/file"}}, {"HIVE_CONFIG=/no/such/file"});
}

TEST_CASE("no option of hive-bench takes what nobody can have meant") {
  const temporary_folder folder;
  const auto file = (folder.path() / "file").string();
  std::ofstream(file) << "a file\n";
  const std::vector<bad_option> options{
      {"hive-bench lifecycle", "--clients", not_counts},
      {"hive-bench lifecycle", "--clients", {"65"}},
      {"hive-bench lifecycle", "--workers", not_counts},
      {"hive-bench lifecycle", "--slots", not_counts},
      {"hive-bench lifecycle", "--count", not_counts},
      {"hive-bench lifecycle", "--duration", {"", "0", "-1", "nan", "inf", "long", "99999999"}},
      {"hive-bench lifecycle", "--warm-up", {"", "-1", "x"}},
      {"hive-bench lifecycle", "--payload-bytes", {"", "-1", "1048577"}},
      {"hive-bench lifecycle", "--rate", {"", "0", "-1", "nan", "1e99"}},
      {"hive-bench lifecycle", "--in-flight", not_counts},
      {"hive-bench create", "--batch", not_counts},
      {"hive-bench resource-backlog", "--waiting", {"", "-1", "x"}},
      {"hive-bench lifecycle", "--nodes", {"", "0", "2", "4", "-3", "x"}},
      {"hive-bench lifecycle", "--folder", {""}},
      {"hive-bench lifecycle", "--folder", {file, "/no/such/folder"}, 1, "hive-bench: "},
      {"hive-bench lifecycle", "--connect", {""}},
      {"hive-bench lifecycle", "--connect", {"nowhere"}, 1, "nowhere"},
      {"hive-bench lifecycle", "--output", {"", "xml", "yaml"}},
      {"hive-bench plan-random", "--layers", not_counts},
      {"hive-bench plan-random", "--needs", not_counts},
      {"hive-bench plan-random", "--seed", {"", "-1", "x"}},
      {"hive-bench failover", "--tries", not_counts},
      {"hive-bench failover", "--writers", {"", "-1", "65"}},
  };
  auto lines = lines_of(options);
  lines.push_back({{"hive-bench", "lifecycle", "--cuont", "5"}, usage, "did you mean '--count'?"});
  lines.push_back({{"hive-bench", "lifecycel"}, usage, "did you mean 'lifecycle'?"});
  lines.push_back({{"hive-bench", "lifecycle", "--count="}, usage, "--count= has no value"});
  check_refused(lines, {});
}

TEST_CASE("no option of hived takes what nobody can have meant") {
  const temporary_folder folder;
  const auto file = (folder.path() / "file").string();
  std::ofstream(file) << "x = [\n";
  const std::string good = "hived --data-dir " + (folder.path() / "data").string();
  const std::vector<bad_option> options{
      {"hived", "--config", {folder.path().string()}, invalid, folder.path().string()},
      {"hived", "--config", {file}, invalid, file},
      {"hived", "--config", {"/no/such/file"}, missing, "/no/such/file"},
      {"hived", "--data-dir", {""}},
      {good, "--listen", {"nonsense", "127.0.0.1", "127.0.0.1:-1", "127.0.0.1:65536"}, invalid, "listen"},
      {good, "--metrics-listen", {"nonsense", "127.0.0.1:65536"}, invalid, "metrics_listen"},
      {good, "--set", {""}},
      {good,
       "--set",
       {"x", "=", "tasks=1", "tasks.retention_ms=", "tasks.retention_ms=-1", "tasks.retention_ms=1.5"},
       invalid,
       "invalid_argument"},
      {good, "--set", {"tasks.retention=5"}, invalid, "did you mean"},
      {"hived", "--log-level", {"loud"}, invalid, "log.level"},
      {"hived", "--log-format", {"xml"}, invalid, "log.format"},
      {"hived", "--record-founding", {""}},
  };
  auto lines = lines_of(options);
  lines.push_back({{"hived", "--dat-dir", "x"}, usage, "did you mean '--data-dir'?"});
  lines.push_back({{"hived", "--listen="}, usage, "--listen= has no value"});
  lines.push_back({{"hived", "--data-dir", "\xFF"}, usage, "not UTF-8"});
  check_refused(lines, {});
  const auto ended = run({program("hived"), "--data-dir", file});
  INFO(ended.output);
  CHECK(ended.status > 10);
  CHECK(ended.output.find(file) != std::string::npos);
  CHECK_FALSE(std::filesystem::exists(folder.path() / "data"));
}
