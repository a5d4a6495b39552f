// What the library shares with its program: signals, forks and the log.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <spdlog/spdlog.h>
#include <catch2/catch.hpp>

#include "client/client.hpp"
#include "client/hive.hpp"
#include "client/test_node.hpp"
#include "client/worker.hpp"
#include "config/logging.hpp"

namespace {

using namespace std::chrono_literals;

constexpr hive::task<int()> answer{"process.answer"};
constexpr hive::task<int()> unserved{"process.unserved"};

bool is_child = false;

/// Runs `body` in a forked child, which then exits normally. Returns its exit status, or -1 if a signal ended it.
int run_in_child(const std::function<int()>& body) {
  std::fflush(nullptr);
  const pid_t child = ::fork();
  if (child == 0) {
    is_child = true;
    ::alarm(100);  // ends a child that hangs
    std::exit([&]() noexcept { return body(); }());
  }
  int status = 0;
  return ::waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/// Runs a hidden test in a process that has not used the library yet.
int run_in_new_process(const char* test) {
  return run_in_child([test] { return ::execl("/proc/self/exe", "typed_tests", test, nullptr); });
}

hive::config::client_config settings_for(const hive::test_node& node) {
  hive::config::client_config settings;
  settings.endpoint = node.options().endpoint;
  return settings;
}

/// Whether a thread blocks a signal. `thread` is its folder in /proc.
bool is_blocked(const std::filesystem::path& thread, int number) {
  std::ifstream status{thread / "status"};
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("SigBlk:")) return (std::stoull(line.substr(7), nullptr, 16) >> (number - 1) & 1) != 0;
  }
  return true;  // the thread has ended
}

/// How many threads besides the main one would take this signal.
int count_takers(int number) {
  int count = 0;
  for (const auto& thread : std::filesystem::directory_iterator{"/proc/self/task"}) {
    if (thread.path().filename() != std::to_string(::getpid()) && !is_blocked(thread, number)) ++count;
  }
  return count;
}

bool blames_fork(const hive::error& failure) {
  return failure.code == hive::errc::failed_precondition && failure.message.find("forked") != std::string::npos;
}

template <class T>
bool blames_fork(const hive::result<T>& outcome) {
  return !outcome && blames_fork(outcome.failure());
}

bool throws_for_fork(const std::function<void()>& call) {
  try {
    call();
  } catch (const hive::call_error& thrown) {
    return blames_fork(thrown.cause());
  }
  return false;
}

/// The number of the first check that has failed, from 1, or else 0.
int first_failed(const std::vector<bool>& checks) {
  const auto failed = std::find(checks.begin(), checks.end(), false);
  return failed == checks.end() ? 0 : static_cast<int>(failed - checks.begin()) + 1;
}

constexpr const char* signal_masks = "the signal masks of a new process";

TEST_CASE(signal_masks, "[.]") {
  sigset_t own;
  ::sigemptyset(&own);
  ::sigaddset(&own, SIGUSR1);
  ::pthread_sigmask(SIG_SETMASK, &own, nullptr);

  const hive::test_node node;
  const auto client = hive::connect(settings_for(node)).value();
  const auto events = client->subscribe({}, [](const hive::v1::Event&) {});
  REQUIRE(events);
  hive::app app{"process", node.options()};
  // A process that the handler starts would inherit this mask.
  app.on(answer, [] {
    return first_failed({is_blocked("/proc/thread-self", SIGUSR1), !is_blocked("/proc/thread-self", SIGTERM)});
  });
  app.start();
  CHECK(app.run(answer) == 0);

  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGUSR2}) {
    // A callback may still be running, with the program's mask.
    const auto deadline = std::chrono::steady_clock::now() + 15s;
    while (count_takers(number) > 0 && std::chrono::steady_clock::now() < deadline) std::this_thread::yield();
    CHECK(count_takers(number) == 0);
    CHECK_FALSE(is_blocked("/proc/thread-self", number));
  }
  CHECK(count_takers(SIGSEGV) > 0);
}

TEST_CASE("the library's threads block the program's signals, except while they run a handler") {
  CHECK(run_in_new_process(signal_masks) == 0);
}

TEST_CASE("a forked child gets errors, destroys what it has inherited, and leaves its parent working") {
  const hive::test_node node;
  auto client = hive::connect(settings_for(node)).value();
  const hive::task_id id = client->create_task("nobody", "{}").value().id;
  std::optional events{client->subscribe({}).value()};
  std::optional delivered{client->subscribe({}, [](const hive::v1::Event&) {}).value()};
  hive::worker_options options;
  options.name = "plain";
  options.connection = settings_for(node);
  std::optional<hive::worker> worker{options};
  REQUIRE(worker->on("plain", [](hive::task_context&) { return "1"; }).start());
  std::optional<hive::app> app{std::in_place, "process", node.options()};
  app->on(answer, [] { return 42; });
  app->start();
  REQUIRE(app->run(answer) == 42);
  std::optional waiting{app->submit(unserved)};

  CHECK(run_in_child([&] {
          const int failed = first_failed({
              blames_fork(client->create_task("nobody", "{}")),
              blames_fork(client->status()),
              blames_fork(client->wait_task(id, 1h)),
              blames_fork(client->wait_connected(1h)),
              blames_fork(client->subscribe({})),
              blames_fork(events->next(1h)),
              blames_fork(hive::connect(settings_for(node))),
              blames_fork(worker->run()),
              blames_fork(hive::worker{options}.start()),
              throws_for_fork([&] { app->run(answer); }),
              throws_for_fork([&] { waiting->result(); }),
              throws_for_fork([&] { const hive::app another("process", node.options()); }),
          });
          waiting.reset();
          app.reset();
          worker.reset();
          delivered.reset();
          events.reset();
          client.reset();
          return failed;
        }) == 0);

  CHECK(app->run(answer) == 42);
  CHECK(client->wait_task(client->create_task("plain", "{}").value().id, 1min).value().result().payload() == "1");
}

TEST_CASE("a child that a handler forks cannot record its parent's step or report its task") {
  constexpr hive::workflow<int()> forking{"process.forking"};
  const auto fork_and_wait = [] {
    const pid_t child = ::fork();
    if (child == 0) return -1;
    int status = 0;
    ::waitpid(child, &status, 0);
    return WEXITSTATUS(status);
  };
  const hive::test_node node;
  hive::app app{"forking", node.options()};
  app.on(forking, [&](hive::context& ctx) { return ctx.step("fork", fork_and_wait); });
  app.start();
  CHECK(app.submit(forking).result(1min) == 1);

  hive::worker_options options;
  options.name = "forking";
  options.connection = settings_for(node);
  hive::worker worker{options};
  worker.on("fork", [&](hive::task_context& task) {
    const int status = fork_and_wait();
    if (status < 0 && !throws_for_fork([&] { task.progress(0.5); })) ::_exit(2);
    return std::to_string(status);
  });
  REQUIRE(worker.start());
  const auto client = hive::connect(settings_for(node)).value();
  CHECK(client->wait_task(client->create_task("fork", "{}").value().id, 1min).value().result().payload() == "1");
}

constexpr const char* early_fork = "a fork in a new process";

TEST_CASE(early_fork, "[.]") {
  const hive::test_node node;
  const auto use_library = [&] {
    hive::app app{"process", node.options()};
    app.on(answer, [] { return 42; });
    app.start();
    return app.run(answer);
  };
  CHECK(run_in_child(use_library) == 42);
  CHECK(use_library() == 42);
}

TEST_CASE("a program that forks before its first use of the library can use it in both processes") {
  CHECK(run_in_new_process(early_fork) == 0);
}

TEST_CASE("a signal stops every worker of its process, and none of the parent process") {
  const hive::test_node node;
  hive::app first{"first", node.options()};
  hive::app second{"second", node.options()};
  first.on(answer, [] {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(::raise(SIGTERM));
    int status = 0;
    ::waitpid(child, &status, 0);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  });
  constexpr hive::task<int()> other{"process.other"};
  second.on(other, [] { return 42; });
  const auto before = std::signal(SIGTERM, SIG_DFL);  // Catch2 would report the child's end
  int statuses = 0;
  {
    const std::jthread one{[&] { statuses = first.work(); }};
    const std::jthread two{[&] { second.work(); }};
    CHECK(first.run(answer) == SIGTERM);
    CHECK(second.run(other) == 42);
    CHECK(first.run(answer) == SIGTERM);
    ::raise(SIGTERM);
  }
  CHECK(statuses == 0);
  CHECK(std::signal(SIGTERM, before) == SIG_DFL);
}

constexpr const char* few_descriptors = "the descriptors of a new process";

TEST_CASE(few_descriptors, "[.]") {
  const hive::test_node node;
  const auto without_standard_descriptors = [&] {
    for (const int one : {0, 1, 2}) ::close(one);
    hive::app app{"process", node.options()};
    app.on(answer, [] {
      return first_failed({::write(0, "x", 1) < 0, ::write(1, "x", 1) < 0, ::write(2, "x", 1) < 0});
    });
    app.start();
    return app.run(answer);
  };
  CHECK(run_in_child(without_standard_descriptors) == 0);

  const auto without_free_descriptors = [&] {
    const rlimit limit{64, 64};
    ::setrlimit(RLIMIT_NOFILE, &limit);
    int last = 0;
    for (int opened = 0; opened >= 0; opened = ::open("/dev/null", O_RDONLY)) last = opened;
    ::close(last);
    ::close(last - 1);
    try {
      const hive::app app{"process", node.options()};
    } catch (const hive::call_error& thrown) {
      return thrown.cause().code == hive::errc::resource_exhausted ? 42 : 0;
    }
    return 0;
  };
  CHECK(run_in_child(without_free_descriptors) == 42);
}

TEST_CASE("an app works without standard descriptors, and throws without free ones") {
  CHECK(run_in_new_process(few_descriptors) == 0);
}

constexpr const char* exits = "the exit of a new process";

TEST_CASE(exits, "[.]") {
  const hive::test_node node;
  const auto use_library = [&] {
    hive::app app{"process", node.options()};
    app.on(answer, [] { return 42; });
    app.start();
    return app.run(answer);
  };
  const auto use_in_static_destructor = [&] {
    static const std::function<int()> use = use_library;
    std::atexit([] { ::_exit(use()); });  // runs after the destructors of the statics that the next line constructs
    return use_library() - 42;
  };
  CHECK(run_in_child(use_in_static_destructor) == 42);

  const auto exit_in_handler = [&] {
    hive::app_options options = node.options();
    options.drain_timeout = 1h;
    static hive::app app{"process", options};
    constexpr hive::task<int()> quit{"process.quit"};
    app.on(quit, []() -> int { std::exit(3); });
    app.submit(quit);
    return app.work();
  };
  CHECK(run_in_child(exit_in_handler) == 3);
}

TEST_CASE("the library can be used while its process exits") { CHECK(run_in_new_process(exits) == 0); }

constexpr const char* log_routing = "the log of a new process";

TEST_CASE(log_routing, "[.]") {
  const auto own_logger = spdlog::default_logger();
  std::vector<std::pair<hive::log_level, std::string>> lines;
  hive::set_log_callback(
      [&](hive::log_level level, std::string_view text) {
        lines.emplace_back(level, text);
        throw 1;  // NOLINT(hicpp-exception-baseclass): spdlog would let this one escape
      },
      hive::log_level::info);
  REQUIRE(hive::config::configure_logging({}));  // as the first app does

  const auto logger = hive::config::logger("client");
  logger->debug("below the level");
  logger->info("two\nlines");
  logger->error("bad");
  hive::set_log_callback({});
  logger->error("this line goes to stderr");

  CHECK(lines == decltype(lines){{hive::log_level::info, "two\\nlines"}, {hive::log_level::error, "bad"}});
  CHECK(spdlog::default_logger() == own_logger);
  CHECK(spdlog::get("client") == nullptr);
}

TEST_CASE("the library's log lines go to the program's callback, and its own spdlog is left alone") {
  CHECK(run_in_new_process(log_routing) == 0);
}

}  // namespace

// A forked child leaves its parent's objects alone on purpose, which LeakSanitizer would report.
// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" int __lsan_is_turned_off() { return is_child ? 1 : 0; }
