#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <sstream>
#include <thread>

#include <catch2/catch.hpp>

#include "apps/executor/process_runner.hpp"
#include "apps/executor/process_start.hpp"
#include "tests/apps/shared_workplace.hpp"
#include "tests/temporary_folder.hpp"

using namespace hive;
using namespace hive::executor;
using namespace std::chrono_literals;

namespace {

process_payload shell(const std::string& script) {
  process_payload payload;
  payload.argv = {"/bin/sh", "-c", script};
  return payload;
}

process_payload program(const std::string& name) {
  process_payload payload;
  payload.argv = {name};
  return payload;
}

process_payload in_folder(const std::string& cwd) {
  process_payload payload = program("true");
  payload.cwd = cwd;
  return payload;
}

/// Runs a single command, whose background processes end with it.
process_outcome run_command(const process_payload& payload, const run_options& options = {},
                            const std::vector<step_input>& inputs = {}) {
  const run_identity identity{"task-1", "2", "step one", 0};
  auto outcome = run_process(hive::test::shared_workplace(), payload, identity, inputs, options);
  if (!outcome) FAIL(to_string(outcome.failure()));
  return *outcome;
}

/// Runs a step of a plan, which waits for its background processes.
process_outcome run(const process_payload& payload, run_options options = {},
                    const std::vector<step_input>& inputs = {}) {
  options.awaits_background = true;
  return run_command(payload, options, inputs);
}

std::size_t open_files() {
  std::size_t count = 0;
  for ([[maybe_unused]] const auto& entry : std::filesystem::directory_iterator{"/proc/self/fd"}) ++count;
  return count;
}

bool is_alive(pid_t pid) { return ::kill(pid, 0) == 0; }

std::vector<pid_t> children_of(pid_t pid) {
  std::ifstream list{"/proc/" + std::to_string(pid) + "/task/" + std::to_string(pid) + "/children"};
  return {std::istream_iterator<pid_t>{list}, {}};
}

/// The numbers that a script printed.
std::vector<pid_t> printed_pids(const std::string& text) {
  std::istringstream words{text};
  std::vector<pid_t> pids;
  for (pid_t pid = 0; words >> pid;) pids.push_back(pid);
  return pids;
}

/// Killed processes are gone as soon as their new parent has reaped them.
bool all_gone(const std::vector<pid_t>& pids) {
  const auto give_up_at = std::chrono::steady_clock::now() + 10s;
  while (std::chrono::steady_clock::now() < give_up_at) {
    std::size_t alive = 0;
    for (const pid_t pid : pids) {
      std::ifstream stat{"/proc/" + std::to_string(pid) + "/stat"};
      const std::string text{std::istreambuf_iterator<char>{stat}, {}};
      const bool is_zombie = text.find(") Z ") != std::string::npos;
      alive += is_alive(pid) && !is_zombie ? 1 : 0;
    }
    if (alive == 0) return true;
    std::this_thread::yield();
  }
  return false;
}

}  // namespace

TEST_CASE("a process gives its exit code, its two outputs and its duration") {
  const auto outcome = run(shell("echo out; echo err >&2; exit 3"));
  CHECK(outcome.ending == process_ending::exited);
  CHECK(outcome.exit_code == 3);
  CHECK(outcome.stdout_text == "out\n");
  CHECK(outcome.stderr_text == "err\n");
  CHECK(outcome.duration_ms >= 0);
  CHECK_FALSE(is_success(outcome));
}

TEST_CASE("a process that kills itself is told with its signal") {
  const auto outcome = run(shell("kill -9 $$"));
  CHECK(outcome.ending == process_ending::killed_by_signal);
  CHECK(outcome.signal == SIGKILL);
  CHECK(outcome.exit_code == -1);
}

TEST_CASE("a script runs with its interpreter") {
  process_payload payload;
  payload.script = "import sys\nprint(sum(range(5)), len(sys.argv))\n";
  payload.interpreter = {"python3"};
  CHECK(run(payload).stdout_text == "10 1\n");
}

TEST_CASE("a process learns its task, its environment, its folder and its inputs, which are removed afterwards") {
  process_payload payload = shell(
      "echo $HIVE_TASK_ID $HIVE_ATTEMPT \"$HIVE_STEP\" $A; pwd; cat \"$HIVE_INPUTS_DIR/left\"; echo $HIVE_RUN_DIR; "
      "touch "
      "$HIVE_TEMP_DIR/x");
  payload.env = {{"A", "b c"}, {"HIVE_TASK_ID", "forged"}};
  payload.cwd = "/usr";
  const auto outcome = run(payload, {}, {{"left", "from left\n", false}});
  std::istringstream lines{outcome.stdout_text};
  std::string line;
  std::getline(lines, line);
  CHECK(line == "task-1 2 step one b c");
  std::getline(lines, line);
  CHECK(line == "/usr");
  std::getline(lines, line);
  CHECK(line == "from left");
  std::getline(lines, line);
  REQUIRE_FALSE(line.empty());
  CHECK_FALSE(std::filesystem::exists(line));
}

TEST_CASE("a folder is used again only if its process left it as it was, and tells nothing of an earlier run") {
  const auto folder_of = [](const process_outcome& outcome) {
    return outcome.stdout_text.substr(0, outcome.stdout_text.find('\n'));
  };
  const std::string look = "echo $HIVE_RUN_DIR; find $HIVE_RUN_DIR -type f | wc -l; cat $HIVE_INPUTS_INDEX; ";
  const auto first = run(shell(look), {}, {{"left", "x", false}});
  const auto second = run(shell(look));
  CHECK(folder_of(second) == folder_of(first));
  CHECK(second.stdout_text.substr(folder_of(second).size()) == "\n1\n{}");
  for (const char* change :
       {"touch $HIVE_TEMP_DIR/x", "touch $HIVE_RUN_DIR/x", "touch $HIVE_INPUTS_DIR/x", "rm $HIVE_INPUTS_INDEX",
        "ln $HIVE_INPUTS_INDEX /tmp/hive-test-$$; rm /tmp/hive-test-$$; ln -sf /dev/null $HIVE_INPUTS_INDEX",
        "chmod 755 $HIVE_TEMP_DIR", "rmdir $HIVE_TEMP_DIR; ln -s /usr $HIVE_TEMP_DIR"}) {
    INFO(change);
    const auto changed = run(shell(look + change));
    CHECK_FALSE(std::filesystem::exists(folder_of(changed)));
    CHECK(folder_of(run(shell(look))) != folder_of(changed));
  }
  // What it wrote over is written again.
  const auto written = run(shell(look + "echo nonsense > $HIVE_INPUTS_INDEX"));
  const auto next = run(shell(look));
  CHECK(folder_of(next) == folder_of(written));
  CHECK(next.stdout_text.substr(folder_of(next).size()) == "\n1\n{}");
}

TEST_CASE("a process starts with no open file but its three, and with no signal blocked or ignored") {
  ::signal(SIGPIPE, SIG_IGN);
  const auto outcome = run(shell("ls /proc/self/fd | tr '\\n' ' '; grep -E 'SigBlk|SigIgn' /proc/self/status"));
  CHECK(outcome.stdout_text.find("0 1 2 3 ") == 0);  // 3 is ls's own
  CHECK(outcome.stdout_text.find("SigBlk:\t0000000000000000") != std::string::npos);
  const std::size_t ignored = outcome.stdout_text.find("SigIgn:\t");
  REQUIRE(ignored != std::string::npos);
  // glibc keeps 32 and 33 for itself and leaves them ignored in every spawned process.
  constexpr std::uint64_t own_signals = 0x180000000;
  CHECK((std::stoull(outcome.stdout_text.substr(ignored + 8), nullptr, 16) & ~own_signals) == 0);
}

TEST_CASE("standard input may be larger than a pipe, and need not be read") {
  process_payload payload = shell("wc -c");
  payload.stdin_text.assign(900'000, 'x');
  CHECK(run(payload).stdout_text.find("900000") != std::string::npos);
  payload.argv = {"true"};
  CHECK(is_success(run(payload)));
}

TEST_CASE("a flood of output is bounded, on both streams at once, and streamed up to its limit") {
  process_payload payload = shell("yes out | head -c 5000000 & yes err | head -c 3000000 >&2; wait");
  payload.output_bytes_max = 10'000;
  std::uint64_t streamed = 0;
  run_options options;
  options.streamed_bytes_max = 1'000'000;
  options.on_output = [&](output_stream, std::string_view data) { streamed += data.size(); };
  const auto outcome = run(payload, options);
  CHECK(outcome.stdout_bytes == 5'000'000);
  CHECK(outcome.stderr_bytes == 3'000'000);
  CHECK(outcome.is_stdout_truncated);
  CHECK(outcome.stdout_text.size() < 10'100);
  CHECK(outcome.stdout_text.find("[... 4990000 bytes omitted ...]") != std::string::npos);
  CHECK(streamed >= 1'000'000);
  CHECK(streamed < 1'000'200);
}

TEST_CASE("output is streamed while the process runs") {
  std::stop_source cancel;
  run_options options;
  options.cancel = cancel.get_token();
  std::string seen;
  options.on_output = [&](output_stream, std::string_view data) {
    seen += data;
    cancel.request_stop();  // the process would sleep for a long time
  };
  const auto outcome = run(shell("echo ready; exec sleep 300"), options);
  CHECK(seen == "ready\n");
  CHECK(outcome.ending == process_ending::canceled);
  CHECK(outcome.signal == SIGTERM);
}

TEST_CASE("a process may end in good order when it is canceled") {
  std::stop_source cancel;
  run_options options;
  options.cancel = cancel.get_token();
  options.on_output = [&](output_stream, std::string_view) { cancel.request_stop(); };
  const auto outcome = run(shell("trap 'echo bye; exit 7' TERM; echo ready; while :; do sleep 0.05; done"), options);
  CHECK(outcome.ending == process_ending::canceled);
  CHECK(outcome.exit_code == 7);
  CHECK(outcome.stdout_text == "ready\nbye\n");
}

TEST_CASE("a process that ignores SIGTERM is killed after its grace") {
  std::stop_source cancel;
  run_options options;
  options.cancel = cancel.get_token();
  options.kill_grace = 100ms;
  options.on_output = [&](output_stream, std::string_view) { cancel.request_stop(); };
  const auto outcome = run(shell("trap '' TERM; echo ready; while :; do sleep 300; done"), options);
  CHECK(outcome.ending == process_ending::canceled);
  CHECK(outcome.signal == SIGKILL);
  CHECK(outcome.duration_ms >= 100);
  CHECK(outcome.duration_ms < 20'000);
}

TEST_CASE("a task that was canceled before its start is stopped at once") {
  std::stop_source cancel;
  cancel.request_stop();
  run_options options;
  options.cancel = cancel.get_token();
  CHECK(run(shell("sleep 300"), options).ending == process_ending::canceled);
}

TEST_CASE("a time limit stops a process, a stopped one too") {
  process_payload payload = shell("kill -STOP $$; sleep 300");
  payload.time_limit_ms = 50;
  run_options options;
  options.kill_grace = 100ms;
  const auto outcome = run(payload, options);
  CHECK(outcome.ending == process_ending::time_limit);
  CHECK(outcome.duration_ms < 20'000);
}

TEST_CASE("three levels of children that ignore SIGTERM end with their task") {
  std::stop_source cancel;
  run_options options;
  options.cancel = cancel.get_token();
  options.kill_grace = 50ms;
  std::string seen;
  options.on_output = [&](output_stream, std::string_view data) {
    seen += data;
    if (std::count(seen.begin(), seen.end(), '\n') == 13) cancel.request_stop();  // 1 + 3 + 9
  };
  process_payload payload;
  payload.script =
      "level=$1\ntrap '' TERM\necho $$\n"
      "if [ \"${LEVEL:-0}\" -lt 2 ]; then for i in 1 2 3; do LEVEL=$((${LEVEL:-0} + 1)) sh \"$0\" & done; fi\nsleep "
      "300 & wait\n";
  payload.interpreter = {"/bin/sh"};
  const auto outcome = run(payload, options);
  CHECK(outcome.ending == process_ending::canceled);
  const auto pids = printed_pids(seen);
  CHECK(pids.size() == 13);
  CHECK(all_gone(pids));
}

TEST_CASE("what a process leaves in the background ends with it, and does not hold the task up") {
  const auto outcome = run_command(shell("sleep 300 & echo $!; exit 0"));
  CHECK(is_success(outcome));
  CHECK(outcome.duration_ms < 20'000);
  CHECK(all_gone(printed_pids(outcome.stdout_text)));
}

TEST_CASE("a step waits for what it leaves in the background") {
  const auto outcome =
      run(shell("echo early; { while grep -qs 'State:.[^Z]' /proc/$$/status; do :; done; echo late; } &"));
  CHECK(is_success(outcome));
  CHECK(outcome.stdout_text == "early\nlate\n");
}

TEST_CASE("processes that left the group are found and ended") {
  const auto outcome = run_command(shell("{ setsid sh -c 'setsid sleep 300 & echo $$; sleep 300' & } | head -n 1"));
  CHECK(is_success(outcome));
  const auto pids = printed_pids(outcome.stdout_text);
  REQUIRE(pids.size() == 1);
  CHECK_FALSE(is_alive(pids.front()));
}

TEST_CASE("two hundred runs on four threads leave no file, no process and no folder behind") {
  hive::test::shared_workplace();
  const auto run_fifty = [](int thread) {
    int good = 0;
    for (int i = 0; i < 50; ++i) {
      const std::string text = std::to_string(thread) + "/" + std::to_string(i);
      const auto outcome = run_process(hive::test::shared_workplace(), shell("(sleep 300 &) ; cat"), {}, {}, {});
      auto payload = shell("cat");
      payload.stdin_text = text;
      const auto echoed = run_process(hive::test::shared_workplace(), payload, {}, {}, {});
      good += outcome && echoed && is_success(*outcome) && echoed->stdout_text == text ? 1 : 0;
    }
    return good;
  };
  // Each run at a time has a stream to the guardian, which is kept for later ones.
  std::vector<std::size_t> files;
  for (int round = 0; round < 2; ++round) {
    std::vector<std::future<int>> threads;
    for (int t = 0; t < 4; ++t) threads.push_back(std::async(std::launch::async, run_fifty, t));
    for (auto& thread : threads) CHECK(thread.get() == 50);
    files.push_back(open_files());
  }
  CHECK(files.back() <= files.front() + 3);
  CHECK(files.back() < 30);
  for (const pid_t guardian : hive::test::shared_workplace().guardian_pids()) CHECK(children_of(guardian).empty());
  CHECK(std::distance(std::filesystem::directory_iterator{hive::test::shared_workplace().folder()}, {}) <= 4);
}

TEST_CASE("what cannot be started says why and is not found") {
  for (const auto& payload :
       {program("no-such-program"), program("/no/such/program"), in_folder("/no/such/folder"), program("/tmp")}) {
    const auto outcome = run_process(hive::test::shared_workplace(), payload, {}, {}, {});
    REQUIRE_FALSE(outcome.has_value());
    CHECK(outcome.failure().code == errc::not_found);
  }
}

TEST_CASE("a program is looked up in the task's own PATH") {
  process_payload payload;
  payload.argv = {"sh", "-c", "true"};
  payload.env = {{"PATH", "/no/such/folder"}};
  const auto outcome = run_process(hive::test::shared_workplace(), payload, {}, {}, {});
  REQUIRE_FALSE(outcome.has_value());
  CHECK(outcome.failure().message == "the program 'sh' is not in PATH (/no/such/folder)");
}

TEST_CASE("entries of PATH that are relative, or empty, count from the process's folder") {
  const hive::test::temporary_folder folder;
  std::filesystem::create_directories(folder.path() / "sub" / "bin");
  const auto add_program = [&](const std::string& name, const std::string& says) {
    const std::string path = folder.write(name, "#!/bin/sh\necho " + says + "\n");
    std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  };
  add_program("sub/bin/first-hive-test", "first");
  add_program("sub/second-hive-test", "second");
  process_payload payload = program("first-hive-test");
  payload.cwd = folder.file("sub");
  payload.env = {{"PATH", "no/such:bin::/usr/bin"}};
  CHECK(run(payload).stdout_text == "first\n");
  payload.argv = {"second-hive-test"};
  CHECK(run(payload).stdout_text == "second\n");
  payload.cwd = folder.path().string();
  CHECK(run_process(hive::test::shared_workplace(), payload, {}, {}, {}).failure().code == errc::not_found);
}

TEST_CASE("a script's first line names its interpreter, unless the payload does") {
  process_payload payload;
  payload.script = "#! /usr/bin/env  python3 \nimport sys\nprint(len(sys.argv))\n";
  CHECK(run(payload).stdout_text == "1\n");
  payload.script = "#!/bin/cat -n\n";
  CHECK(run(payload).stdout_text == "     1\t#!/bin/cat -n\n");
  payload.interpreter = {"wc", "-l"};
  CHECK(run(payload).stdout_text.find("1 /") == 0);
  payload.interpreter.clear();
  for (const char* script : {"echo $((1 + 1))", "#!\necho 2", "#! \r\necho 2"}) {
    payload.script = script;
    CHECK(run(payload).stdout_text == "2\n");
  }
  CHECK(interpreter_of("#!/a b c \r\n") == std::vector<std::string>{"/a", "b c"});
  CHECK(interpreter_of("#!/a") == std::vector<std::string>{"/a"});
}

TEST_CASE("a process knows its fencing token and the earlier one of its deadlines") {
  process_payload payload = shell("echo $HIVE_FENCING_TOKEN ${HIVE_DEADLINE_UNIX_MS-none}");
  payload.env = {{"HIVE_DEADLINE_UNIX_MS", "forged"}};
  const auto text_with = [&](std::int64_t deadline_unix_ms) {
    const auto outcome = run_process(hive::test::shared_workplace(), payload, {"t", "7", "", deadline_unix_ms}, {}, {});
    if (!outcome) FAIL(to_string(outcome.failure()));
    return outcome->stdout_text;
  };
  CHECK(text_with(0) == "7 none\n");
  CHECK(text_with(1'234) == "7 1234\n");
  payload.time_limit_ms = 3'600'000;
  CHECK(text_with(1'234) == "7 1234\n");
  const auto now =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
          .count();
  const auto limit = std::stoll(text_with(0).substr(2)) - now;
  CHECK(limit > 3'500'000);
  CHECK(limit < 3'700'000);
}

TEST_CASE("a folder for temporary files that is named relatively holds runs in any folder") {
  const hive::test::temporary_folder folder;
  std::filesystem::create_directory(folder.path() / "tmp");
  const auto before = std::filesystem::current_path();
  std::filesystem::current_path(folder.path());
  ::setenv("TMPDIR", "tmp", 1);
  auto opened = workplace::open("relative");
  ::unsetenv("TMPDIR");
  std::filesystem::current_path(before);
  if (!opened) FAIL(to_string(opened.failure()));
  process_payload payload = shell("touch \"$HIVE_TEMP_DIR/x\" && cat \"$HIVE_INPUTS_DIR/a\"");
  payload.cwd = "/";
  const auto outcome = run_process(**opened, payload, {}, {{"a", "input", false}}, {});
  if (!outcome) FAIL(to_string(outcome.failure()));
  CHECK(outcome->stdout_text == "input");
  opened->reset();
  CHECK(std::filesystem::is_empty(folder.path() / "tmp"));
}

TEST_CASE("a start that the system refuses is the worker's trouble, a program that cannot be run is not") {
  for (const int code : {EAGAIN, ENOMEM, EMFILE, ENFILE})
    CHECK(start_failure({{"true"}, {}, {}, {}, {}}, code).code == errc::unavailable);
  for (const int code : {ENOENT, EACCES, ENOEXEC, E2BIG})
    CHECK(start_failure({{"true"}, {}, {}, {}, {}}, code).code == errc::not_found);
}

TEST_CASE("what a process changes in its folder is unseen by the next one that gets it") {
  const std::string look =
      "cat \"$HIVE_INPUTS_INDEX\"; ls -A \"$HIVE_RUN_DIR\" \"$HIVE_INPUTS_DIR\" \"$HIVE_TEMP_DIR\"";
  const auto seen = [&] {
    std::string text = run(shell(look)).stdout_text;
    // Where it lies differs.
    for (auto at = text.find(hive::test::shared_workplace().folder()); at != std::string::npos;
         at = text.find(hive::test::shared_workplace().folder()))
      text.erase(at, text.find_first_of("/:", at + hive::test::shared_workplace().folder().size() + 1) - at);
    return text;
  };
  const std::string clean = seen();
  CHECK(clean.find("{}") == 0);
  for (const char* change :
       {"printf '[]' > \"$HIVE_INPUTS_INDEX\"", "touch \"$HIVE_TEMP_DIR/x\"", "touch \"$HIVE_INPUTS_DIR/x\"",
        "touch \"$HIVE_RUN_DIR/x\"", "rm \"$HIVE_INPUTS_INDEX\"", "rmdir \"$HIVE_TEMP_DIR\"",
        "ln \"$HIVE_INPUTS_INDEX\" \"$HIVE_TEMP_DIR/x\" && rm \"$HIVE_TEMP_DIR/x\""}) {
    INFO(change);
    // Longer untouched than the system's times of files can tell apart.
    for (int i = 0; i < 5; ++i) CHECK(seen() == clean);
    CHECK(is_success(run(shell(change))));
    CHECK(seen() == clean);
  }
}

TEST_CASE("a guardian that is killed while nothing runs costs nothing") {
  const hive::test::temporary_folder folder;
  ::setenv("TMPDIR", folder.path().c_str(), 1);
  auto opened = workplace::open("idle", 2);
  ::unsetenv("TMPDIR");
  if (!opened) FAIL(to_string(opened.failure()));
  for (int i = 0; i < 5; ++i) {
    const auto outcome = run_process(**opened, program("true"), {}, {}, {});
    if (!outcome) FAIL("round " << i << ": " << to_string(outcome.failure()));
    CHECK(is_success(*outcome));
    const auto guardians = (*opened)->guardian_pids();
    for (const pid_t guardian : guardians) ::kill(guardian, SIGKILL);
    CHECK(all_gone(guardians));
  }
}

TEST_CASE("of several guardians one that is killed costs what ran, and its folder goes with the last of them") {
  const hive::test::temporary_folder folder;
  ::setenv("TMPDIR", folder.path().c_str(), 1);
  auto opened = workplace::open("several", 3);
  ::unsetenv("TMPDIR");
  if (!opened) FAIL(to_string(opened.failure()));
  workplace& place = **opened;
  const auto run_six = [&](const std::string& script) {
    std::vector<std::future<bool>> runs;
    for (int i = 0; i < 6; ++i)
      runs.push_back(std::async(std::launch::async, [&] {
        const auto outcome = run_process(place, shell(script), {}, {}, {});
        return outcome && is_success(*outcome);
      }));
    int good = 0;
    for (auto& one : runs) good += one.get() ? 1 : 0;
    return good;
  };
  CHECK(run_six("true") == 6);
  const auto guardians = place.guardian_pids();
  REQUIRE(guardians.size() == 3);
  // Their own processes end with them. One that starts just then is the worker's child already.
  CHECK(run_six("grep -q hive-guardian /proc/$PPID/comm && kill -9 $PPID; sleep 300") == 0);
  for (const pid_t guardian : guardians) CHECK_FALSE(is_alive(guardian));
  CHECK(run_six("true") == 6);
  opened->reset();
  CHECK(std::filesystem::is_empty(folder.path()));
}
