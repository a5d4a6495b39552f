// hive-worker and what it starts: nothing of a task outlives it, and a worker that cannot run tasks fails none.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <sstream>
#include <utility>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/integration/support/node_fixture.hpp"
#include "tests/integration/support/process_worker.hpp"
#include "tests/integration/support/small_disk.hpp"
#include "tests/skip.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
namespace fs = std::filesystem;

namespace {

v1::TaskSpec shell_task(const std::string& script, unsigned max_attempts = 1) {
  v1::TaskSpec spec = task_of("process", max_attempts);
  spec.set_payload(nlohmann::json{{"argv", {"/bin/sh", "-c", script}}}.dump());
  return spec;
}

std::string stat_of(pid_t pid) { return read_text("/proc/" + std::to_string(pid) + "/stat"); }

/// Neither running nor a zombie that we wait for.
bool is_gone(pid_t pid) {
  const std::string text = stat_of(pid);
  return text.empty() || text.find(") Z ") != std::string::npos || text.find(") X ") != std::string::npos;
}

std::vector<pid_t> children_of(pid_t pid) {
  std::vector<pid_t> children;
  std::error_code failure;
  for (const auto& thread : fs::directory_iterator{"/proc/" + std::to_string(pid) + "/task", failure}) {
    std::ifstream list{thread.path() / "children"};
    for (pid_t child = 0; list >> child;) children.push_back(child);
  }
  return children;
}

/// The parent of a task's process.
pid_t guardian_of(pid_t leader) {
  const std::string text = stat_of(leader);
  std::istringstream fields{text.substr(text.rfind(')') + 1)};
  std::string state;
  pid_t parent = 0;
  fields >> state >> parent;
  REQUIRE(parent > 1);
  return parent;
}

/// The numbers that a task's script has printed so far.
std::vector<pid_t> printed(client& connection, task_id id) {
  std::string text;
  const auto logs = connection.get_task_logs(id);
  if (!logs) return {};
  for (const auto& chunk : logs->chunks()) text += chunk.data();
  std::istringstream words{text};
  return {std::istream_iterator<pid_t>{words}, {}};
}

std::vector<pid_t> wait_for_pids(client& connection, task_id id, std::size_t count) {
  std::vector<pid_t> pids;
  REQUIRE(eventually([&] { return (pids = printed(connection, id)).size() == count; }));
  return pids;
}

v1::Task wait_final(client& connection, task_id id) {
  const auto task = connection.wait_task(id, 60s);
  if (!task) FAIL(to_string(task.failure()));
  return *task;
}

std::uint64_t count_running(client& connection) {
  std::uint64_t count = 0;
  const auto status = connection.status();
  if (!status) return 0;
  for (const auto& type : status->tasks())
    count += type.by_state_size() > v1::TASK_STATE_RUNNING ? type.by_state(v1::TASK_STATE_RUNNING) : 0;
  return count;
}

const std::string three_sleepers = "setsid sleep 1000 & echo $!; sleep 1000 & echo $!; echo $$; wait";

}  // namespace

TEST_CASE("kill -9 of a worker ends its processes, also those that left their group, and removes its folder") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  const auto task = client->create_task(shell_task(three_sleepers));
  REQUIRE(task);
  const auto pids = wait_for_pids(*client, task->id, 3);
  CHECK_FALSE(fs::is_empty(worker.temporary()));
  worker->kill();
  CHECK(eventually([&] { return std::all_of(pids.begin(), pids.end(), is_gone); }));
  CHECK(eventually([&] { return fs::is_empty(worker.temporary()); }));
}

TEST_CASE("a worker that starts clears what a worker and its guardian left that were both killed") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  const auto task = client->create_task(shell_task(three_sleepers));
  REQUIRE(task);
  const auto pids = wait_for_pids(*client, task->id, 3);
  const auto guardians = children_of(worker->pid());
  REQUIRE(std::count(guardians.begin(), guardians.end(), guardian_of(pids.back())) == 1);
  for (const pid_t guardian : guardians) ::kill(guardian, SIGSTOP);
  worker->kill();
  for (const pid_t guardian : guardians) ::kill(guardian, SIGKILL);
  REQUIRE(eventually([&] { return std::all_of(guardians.begin(), guardians.end(), is_gone); }));
  CHECK(std::none_of(pids.begin(), pids.end(), is_gone));
  worker.start();
  CHECK(eventually([&] { return std::all_of(pids.begin(), pids.end(), is_gone); }));
  // Its own folder is the only one.
  CHECK(eventually(
      [&] { return std::distance(fs::directory_iterator{worker.temporary()}, fs::directory_iterator{}) == 1; }));
}

TEST_CASE("a second worker of the same user leaves alone what a living one has") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  const auto task = client->create_task(shell_task("echo $$; sleep 2; test -d \"$HIVE_RUN_DIR\""));
  REQUIRE(task);
  wait_for_pids(*client, task->id, 1);
  const process other{{program("hive-worker"), "--name", "other"},
                      worker.folder() / "other-log",
                      {"HIVE_ENDPOINT=" + server.endpoint(), "TMPDIR=" + worker.temporary().string()}};
  CHECK(wait_final(*client, task->id).status().state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE("a worker whose guardian is killed ends what that had started, and goes on with another one") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  const auto marker = worker.folder() / "again";
  const auto task =
      client->create_task(shell_task("echo $$; if [ -e " + marker.string() + " ]; then exit 0; fi; touch " +
                                     marker.string() + "; setsid sleep 1000 & echo $!; wait"));
  REQUIRE(task);
  const auto pids = wait_for_pids(*client, task->id, 2);
  ::kill(guardian_of(pids.front()), SIGKILL);
  CHECK(eventually([&] { return std::all_of(pids.begin(), pids.end(), is_gone); }));
  const auto ended = wait_final(*client, task->id);
  CHECK(ended.status().state() == v1::TASK_STATE_COMPLETED);
  CHECK(ended.status().failures() == 0);
}

TEST_CASE("a task that kills its guardian each time fails in the end, and does not run for ever") {
  const node server{{"--set", "tasks.returns_max=3", "--set", "tasks.backoff_max_ms=1000"}};
  const auto client = server.connect();
  const auto worker = server.start_process_worker("w", 1);
  const auto task =
      client->create_task(shell_task("grep -q hive-guardian /proc/$PPID/comm && kill -9 $PPID; sleep 1000"));
  REQUIRE(task);
  const auto ended = wait_final(*client, task->id);
  CHECK(ended.status().state() == v1::TASK_STATE_FAILED);
  CHECK(ended.status().reason() == v1::REASON_RETURNED_TOO_OFTEN);
}

TEST_CASE("four hundred orphans of a running task are reaped while it runs") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  const auto task = client->create_task(
      shell_task("i=0; while [ $i -lt 400 ]; do (true &); i=$((i + 1)); done; echo $$; sleep 1000"));
  REQUIRE(task);
  const auto pids = wait_for_pids(*client, task->id, 1);
  const pid_t guardian = guardian_of(pids.front());
  CHECK(eventually([&] { return children_of(guardian) == pids; }));
  REQUIRE(client->cancel_task(task->id));
  CHECK(wait_final(*client, task->id).status().state() == v1::TASK_STATE_CANCELED);
}

TEST_CASE(
    "a leftover process that the worker may not end holds up neither its task, nor others, nor the worker's end") {
  if (::geteuid() != 0) {
    report_skipped("needs root");
    return;
  }
  const node server({"--set", "plain.users=65534"});
  auto client = server.connect();
  process_worker worker{server, {"--slots", "2"}, {"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"}};
  worker.use_copy_of_program();
  // Becomes root, as sudo does.
  const auto to_root = worker.folder() / "to-root";
  fs::copy_file("/usr/bin/setpriv", to_root);
  REQUIRE(::chmod(to_root.c_str(), 04755) == 0);
  const std::string as_root = to_root.string() + " --reuid=0 --regid=0 --clear-groups ";
  worker.start();
  const auto probe = client->create_task(shell_task(as_root + "id -u"));
  REQUIRE(probe);
  if (wait_final(*client, probe->id).result().payload().find(R"("stdout":"0\n")") == std::string::npos) {
    report_skipped("programs do not change their user here");
    return;
  }
  const std::string wait_for_root =
      "while ! grep -q '^Uid:[[:space:]]*0[[:space:]]' /proc/$!/status; do sleep 0.05; done; ";
  const auto task = client->create_task(shell_task(as_root + "sleep 1000 & " + wait_for_root + "echo $!"));
  REQUIRE(task);
  CHECK(wait_final(*client, task->id).status().state() == v1::TASK_STATE_COMPLETED);
  const auto pids = wait_for_pids(*client, task->id, 1);
  CHECK_FALSE(is_gone(pids.front()));
  CHECK(eventually(
      [&] { return worker->output().find("process=" + std::to_string(pids.front())) != std::string::npos; }));
  const auto next = client->create_task(shell_task("true"));
  REQUIRE(next);
  CHECK(wait_final(*client, next->id).status().state() == v1::TASK_STATE_COMPLETED);

  // A task that is such a process itself, and does not end when it is told to.
  const auto hung = client->create_task(shell_task("echo $$; exec " + as_root + "sleep 1000"));
  REQUIRE(hung);
  const auto hung_pid = wait_for_pids(*client, hung->id, 1).front();
  const auto is_root = [&] {
    return read_text("/proc/" + std::to_string(hung_pid) + "/status").find("\nUid:\t0\t0\t0\t") != std::string::npos;
  };
  REQUIRE(eventually(is_root));
  worker->signal(SIGTERM);
  REQUIRE(eventually([&] { return client->get_worker("w")->state() == v1::WORKER_STATE_DRAINING; }));
  worker->signal(SIGTERM);
  CHECK(worker->wait(30s) == 0);
  ::kill(pids.front(), SIGKILL);
  ::kill(hung_pid, SIGKILL);
}

TEST_CASE("a worker that cannot write its folder fails no task, rests, and goes on when it can") {
  const node server;
  auto client = server.connect();
  process_worker worker{server, {"--slots", "4"}};
  worker.start();
  const auto first = client->create_task(shell_task("true"));
  REQUIRE(first);
  CHECK(wait_final(*client, first->id).status().state() == v1::TASK_STATE_COMPLETED);
  const auto own = fs::directory_iterator { worker.temporary() } -> path();
  fs::rename(own, own.string() + "-away");
  const auto created = client->create_tasks(std::vector<v1::TaskSpec>(50, shell_task("true")));
  REQUIRE(created);
  REQUIRE(eventually([&] {
    const auto seen = client->get_worker("w");
    return seen && seen->state() == v1::WORKER_STATE_DRAINING;
  }));
  CHECK(eventually([&] { return worker->output().find("pause_ms=1000:") != std::string::npos; }));
  fs::rename(own.string() + "-away", own);
  for (const auto& item : *created) {
    const auto task = wait_final(*client, item->id);
    CHECK(task.status().state() == v1::TASK_STATE_COMPLETED);
    CHECK(task.status().failures() == 0);
  }
  CHECK(client->get_worker("w")->state() == v1::WORKER_STATE_ACTIVE);
}

TEST_CASE("a worker whose disk is full fails no task that needs inputs there, rests, and goes on when there is room") {
  const last_will will;
  small_disk disk;
  const node server;
  const auto client = server.connect();
  const auto handlers = server.start_worker("handlers", 1);
  process_worker worker{server, {"--slots", "2"}};
  if (!disk.mount(worker.temporary(), "1m", will)) {
    report_skipped("mounting a file system is not permitted here");
    return;
  }
  worker.start();
  v1::PlanDocument document;
  auto data = task_of("noop");
  data.set_payload(std::string(300'000, 'a'));
  data.set_content_type("text/plain");
  add_step(document, "data", {}, data);
  add_step(document, "count", {"data"}, shell_task("cat $HIVE_INPUTS_DIR/* | wc -c"));
  REQUIRE(eventually([&] { return client->get_worker("w").has_value(); }));
  disk.fill(100'000);
  const auto plan = client->submit_plan(std::move(document));
  REQUIRE(plan);
  CHECK(eventually([&] { return worker->output().find("pause_ms=1000:") != std::string::npos; }));
  disk.resize("8m");
  const auto ended = client->wait_plan(plan_id{plan->plan_id()}, 60s);
  INFO(worker->output());
  REQUIRE(ended);
  CHECK(ended->status().state() == v1::PLAN_STATE_COMPLETED);
  const auto task = client->get_task(task_id{plan->first_step_task_id() + 1}, {false, true});
  REQUIRE(task);
  CHECK(task->status().failures() == 0);
  CHECK_THAT(task->result().payload(), Catch::Contains("300000"));
}

TEST_CASE("a rest does not undo that somebody drained the worker") {
  const node server;
  auto client = server.connect();
  process_worker worker{server, {"--slots", "1"}};
  worker.start();
  const auto first = client->create_task(shell_task("true"));
  REQUIRE(first);
  CHECK(wait_final(*client, first->id).status().state() == v1::TASK_STATE_COMPLETED);
  const auto own = fs::directory_iterator { worker.temporary() } -> path();
  fs::rename(own, own.string() + "-away");
  const auto task = client->create_task(shell_task("true"));
  REQUIRE(task);
  REQUIRE(eventually([&] { return worker->output().find("pause_ms=2000:") != std::string::npos; }));
  REQUIRE(client->drain_worker(worker_id{client->get_worker("w")->id()}, false));
  fs::rename(own.string() + "-away", own);
  // Longer than the rest.
  CHECK_FALSE(eventually([&] { return client->get_worker("w")->state() == v1::WORKER_STATE_ACTIVE; }, 4s));
  REQUIRE(client->drain_worker(worker_id{client->get_worker("w")->id()}, true));
  CHECK(wait_final(*client, task->id).status().state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE("a worker that can run nothing refuses to start, with the cause") {
  const temporary_folder folder;
  const auto start = [&](const std::string& line, const std::string& temporary) {
    return run({"/bin/sh", "-c", line + " exec " + program("hive-worker") + " --name w --slots 400"},
               {"HIVE_ENDPOINT=127.0.0.1:1", "TMPDIR=" + temporary});
  };
  const auto missing = start("", folder.file("missing"));
  CHECK(missing.status == exit_status(errc::unavailable));
  CHECK(missing.output.find("TMPDIR (" + folder.file("missing") + ") cannot be used") != std::string::npos);
  const auto files = start("ulimit -n 512;", folder.path().string());
  CHECK(files.status == exit_status(errc::failed_precondition));
  CHECK(files.output.find("400 slots need 1700 open files, but the limit is 512") != std::string::npos);
  const auto file = start("", folder.write("file", ""));
  CHECK(file.status == exit_status(errc::unavailable));
}

TEST_CASE("four hundred slots under a soft limit of 1024 files run four hundred tasks at once and fail none") {
  const node server;
  auto client = server.connect();
  process_worker worker{server, {"--slots", "400"}, {"/bin/sh", "-c", "ulimit -Sn 1024 && exec \"$@\"", "limited"}};
  worker.start();
  const auto marker = worker.folder() / "go";
  const auto created = client->create_tasks(std::vector<v1::TaskSpec>(
      400, shell_task("ulimit -n; while [ ! -e " + marker.string() + " ]; do sleep 0.5; done")));
  REQUIRE(created);
  CHECK(eventually([&] { return count_running(*client) == 400; }, 120s));
  std::ofstream{marker} << "go";
  for (const auto& item : *created) {
    const auto task = wait_final(*client, item->id);
    CAPTURE(task.status().ShortDebugString());
    CHECK(task.status().state() == v1::TASK_STATE_COMPLETED);
    CHECK(task.status().attempt() == 1);
    // The worker's own need is no reason to change what tasks find.
    CHECK(task.result().payload().find(R"("stdout":"1024\n")") != std::string::npos);
  }
}

TEST_CASE("SIGHUP drains a worker as SIGTERM does") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  const auto task = client->create_task(shell_task("echo $$; sleep 1"));
  REQUIRE(task);
  wait_for_pids(*client, task->id, 1);
  worker->signal(SIGHUP);
  CHECK(worker->wait(30s) == 0);
  CHECK(wait_final(*client, task->id).status().state() == v1::TASK_STATE_COMPLETED);
  CHECK(fs::is_empty(worker.temporary()));
}

TEST_CASE("a worker says that it is connected again") {
  node server;
  process_worker worker{server};
  worker.start();
  REQUIRE(eventually([&] { return worker->output().find("connected to " + server.endpoint()) != std::string::npos; }));
  auto client = server.connect();
  REQUIRE(eventually([&] { return client->get_worker("w").has_value(); }));
  server.kill();
  REQUIRE(eventually([&] { return worker->output().find("lost the connection") != std::string::npos; }));
  server.start();
  CHECK(eventually([&] { return worker->output().find("connected again to a node") != std::string::npos; }));
}

TEST_CASE("a process task is told its attempt, its fencing token and its deadline") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  auto spec = shell_task("echo $HIVE_ATTEMPT $HIVE_FENCING_TOKEN $((HIVE_DEADLINE_UNIX_MS / 1000 - $(date +%s)))");
  spec.mutable_timeouts()->set_run_ms(3'600'000);
  const auto task = client->create_task(spec);
  REQUIRE(task);
  const auto ended = wait_final(*client, task->id);
  const auto text = nlohmann::json::parse(ended.result().payload())["stdout"].get<std::string>();
  std::istringstream words{text};
  int attempt = 0;
  int token = 0;
  int seconds_left = 0;
  words >> attempt >> token >> seconds_left;
  CHECK(attempt == 1);
  CHECK(token == 1);
  CHECK(seconds_left > 3'400);
  CHECK(seconds_left <= 3'600);
  const auto unlimited = client->create_task(shell_task("echo ${HIVE_DEADLINE_UNIX_MS-none}"));
  REQUIRE(unlimited);
  CHECK(nlohmann::json::parse(wait_final(*client, unlimited->id).result().payload())["stdout"] == "none\n");
}

TEST_CASE("between its attempts a task shows how long the last one ran, and its failures of those allowed") {
  const node server;
  auto client = server.connect();
  process_worker worker{server};
  worker.start();
  // It ends 200 ms after it was seen to run, whenever its start was reported.
  const temporary_folder folder;
  auto spec = shell_task("until [ -e " + folder.file("end") + " ]; do sleep 0.01; done; exit 1", 3);
  spec.mutable_retry()->set_backoff_initial_ms(3'600'000);
  v1::PlanDocument document;
  document.set_name("waits");
  auto* const step = document.add_steps();
  step->set_name("one");
  *step->mutable_task() = spec;
  const auto plan = client->submit_plan(document);
  REQUIRE(plan);
  v1::StepView seen;
  const auto is_in = [&](v1::TaskState state) {
    const auto status = client->get_execution_plan_status(plan_id{plan->plan_id()}, true);
    if (status && status->steps_size() == 1) seen = status->steps(0);
    return seen.state() == state;
  };
  REQUIRE(eventually([&] { return is_in(v1::TASK_STATE_RUNNING); }));
  const auto until = std::chrono::steady_clock::now() + 201ms;
  REQUIRE(eventually([&] { return std::chrono::steady_clock::now() >= until; }));
  static_cast<void>(folder.write("end", ""));
  REQUIRE(eventually([&] { return is_in(v1::TASK_STATE_SCHEDULED); }));
  CHECK(seen.ran_ms() >= 200);
  const auto shown = [&] { return server.ctl({"task", "get", to_string(task_id{seen.task_id()})}).output; };
  const auto line_of = [](const std::string& text, const std::string& name) {
    const auto begin = text.find("\n" + name) + 1;
    return text.substr(begin, text.find('\n', begin) - begin);
  };
  const std::string before = shown();
  const auto begun_at = std::chrono::steady_clock::now();
  REQUIRE(eventually([&] { return std::chrono::steady_clock::now() - begun_at > 1'100ms; }));
  CHECK(line_of(shown(), "ran") == line_of(before, "ran"));
  CHECK(line_of(before, "failures").find("1 of 3 allowed") != std::string::npos);
  CHECK(line_of(before, "attempt").find(" of ") == std::string::npos);
}
