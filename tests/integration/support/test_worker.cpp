// A worker built on the SDK, for tests that kill it. Task types:
//   noop   answers its payload
//   nap    sleeps the milliseconds that its payload says, and stops when it is canceled
//   fail   fails; payload "final" is not retryable
//   flaky  every twentieth item of an array fails its first two attempts
//   hang   runs until it is canceled; payload: a file that it makes then
//   busy   fails, since what it calls wants it to come back in an hour
//   recorded  payload "FILE GROUP RUN_MS STOP_MS": naps, takes STOP_MS to stop, and appends its start and end to FILE,
//             and its resources to FILE.shares
//   stubborn  naps, and does not stop when it is canceled
//   give_back  gives the task back
//   crash  ends this process at once
//   chatty reports progress and log lines, then completes
//   large  answers as many bytes as its payload says
//   fail_large  fails for good, with a result of so many bytes
//   sum    answers how many inputs it has and how many bytes of results
//   serve_workflows  starts two more workers in this process: NAME-app, an app with the types of durable_handlers.hpp,
//             and NAME-entity, with that of entity_handler.hpp
// A NAME that begins with cpp gives only that app, with the type noop. cpp-replaying suspends after every entry.
// Usage: hive_test_worker NAME SLOTS [CAPABILITY | POOL=SIZE]...
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <mutex>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <thread>

#include "client/hive.hpp"
#include "client/worker.hpp"
#include "tests/integration/support/durable_handlers.hpp"
#include "tests/integration/support/entity_handler.hpp"

namespace {

// Waits until the time is over or the task is canceled; true if it was canceled.
bool nap(hive::task_context& task, std::chrono::milliseconds duration) {
  std::mutex mutex;
  std::condition_variable_any canceled;
  std::unique_lock lock{mutex};
  canceled.wait_for(lock, task.cancel_token(), duration, [&] { return task.is_canceled(); });
  return task.is_canceled();
}

// The lines are those that tests/integration/cluster/judge.hpp reads.
hive::task_outcome run_recorded(hive::task_context& task) {
  std::string file;
  std::string group;
  int run_ms = 0;
  int stop_ms = 0;
  std::istringstream{task.payload()} >> file >> group >> run_ms >> stop_ms;
  const auto record = [&](const char* what) {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    std::ofstream{file, std::ios::app} << what << ' ' << task.id().value << ' ' << task.attempt().value << ' ' << group
                                       << ' ' << ::getpid() << ' ' << now / std::chrono::microseconds{1} << '\n';
  };
  for (const auto& share : task.resources().shares()) {
    std::ostringstream line;
    line << task.id().value << ' ' << task.attempt().value << ' ' << ::getpid() << ' ' << share.name() << ' '
         << share.amount();
    for (const std::string& item : share.items()) line << ' ' << item;
    std::ofstream{file + ".shares", std::ios::app} << line.str() + '\n';
  }
  record("start");
  const bool is_canceled = nap(task, std::chrono::milliseconds{run_ms});
  if (is_canceled) std::this_thread::sleep_for(std::chrono::milliseconds{stop_ms});  // sleep-allowed: slow to stop
  record("end");
  if (is_canceled) return hive::task_canceled{};
  return "null";
}

int run_app(const hive::worker_options& given) {
  hive::app app{"test",
                {.worker_name = given.name, .slots = given.slots, .replay_always = given.name == "cpp-replaying"}};
  hive::test::add_durable_handlers(app);
  app.on(hive::task<hive::raw_json(hive::raw_json)>{"noop"}, [](hive::raw_json payload) { return payload; });
  return app.work();
}

}  // namespace

int main(int argument_count, char** arguments) {
  if (argument_count < 3) {
    std::cerr << "usage: hive_test_worker NAME SLOTS [CAPABILITY | POOL=SIZE]...\n";
    return 2;
  }
  auto settings = hive::config::load_client_config("", {});
  if (!settings) {
    std::cerr << to_string(settings.failure()) << "\n";
    return 2;
  }
  hive::worker_options options;
  options.name = arguments[1];
  options.slots = static_cast<std::uint32_t>(std::stoul(arguments[2]));
  for (int index = 3; index < argument_count; ++index) {
    const std::string word = arguments[index];
    if (const std::size_t equals = word.find('='); equals != std::string::npos) {
      options.resources.emplace_back(word.substr(0, equals), word.substr(equals + 1));
    } else {
      options.capabilities.push_back(word);
    }
  }
  options.connection = *settings;
  options.kill_grace = std::chrono::hours{1};  // tests look at handlers that keep their slots
  if (options.name.starts_with("cpp")) return run_app(options);

  std::optional<hive::app> app;
  std::shared_ptr<hive::worker_session> entities;
  std::once_flag app_start;
  hive::worker worker{options};
  worker.on("serve_workflows", [&](hive::task_context&) {
    std::call_once(app_start, [&] {
      app.emplace("test", hive::app_options{.worker_name = options.name + "-app", .slots = options.slots});
      hive::test::add_durable_handlers(*app);
      app->start();
      entities = hive::test::start_entity_worker(
          {.name = options.name + "-entity", .slots = options.slots, .connection = *settings});
    });
    return "null";
  });
  worker.on("noop", [](hive::task_context& task) { return hive::task_output{task.payload()}; });
  worker.on("nap", [](hive::task_context& task) -> hive::task_outcome {
    if (nap(task, std::chrono::milliseconds{std::stol(task.payload())})) return hive::task_canceled{};
    return "\"rested\"";
  });
  worker.on("fail", [](hive::task_context& task) -> hive::task_outcome {
    return hive::task_failure{"it was asked to fail", task.payload() != "\"final\"", "{\"exit_code\":1}"};
  });
  worker.on("flaky", [](hive::task_context& task) -> hive::task_outcome {
    if (task.item_index() % 20 == 0 && task.attempt().value <= 2) return hive::task_failure{"not yet", true, {}};
    return "1";
  });
  worker.on("busy", [](hive::task_context&) -> hive::task_outcome {
    return hive::task_failure{"429 Too Many Requests", false, {}, {}, std::chrono::hours{1}};
  });
  worker.on("recorded", run_recorded);
  worker.on("hang", [](hive::task_context& task) -> hive::task_outcome {
    while (!nap(task, std::chrono::hours{1})) {
    }
    if (!task.payload().empty()) std::ofstream{task.payload()} << "stopped\n";
    return hive::task_canceled{};
  });
  worker.on("stubborn", [](hive::task_context& task) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds{std::stol(task.payload())};
    std::mutex mutex;
    std::condition_variable nothing;
    std::unique_lock lock{mutex};
    nothing.wait_until(lock, end, [] { return false; });
    return "\"done\"";
  });
  worker.on("give_back", [](hive::task_context&) { return hive::task_returned{"no room today"}; });
  worker.on("crash", [](hive::task_context&) -> hive::task_outcome { std::_Exit(1); });
  worker.on("chatty", [](hive::task_context& task) -> hive::task_outcome {
    task.progress(0.5, "halfway");
    task.log(hive::v1::TaskLogChunk::STREAM_STDOUT, "first line\n");
    task.log(hive::v1::TaskLogChunk::STREAM_STDERR, "second line\n");
    return "\"said\"";
  });
  const auto as_many = [](const hive::task_context& task) { return std::string(std::stoul(task.payload()), 'x'); };
  worker.on("large", [=](hive::task_context& task) { return as_many(task); });
  worker.on("fail_large", [=](hive::task_context& task) -> hive::task_outcome {
    return hive::task_failure{"it was asked to fail", false, as_many(task)};
  });
  worker.on("sum", [](hive::task_context& task) -> hive::task_outcome {
    std::set<std::string> names;
    std::size_t bytes = 0;
    const auto read = task.read_inputs([&](const hive::v1::StepInput& input) {
      names.insert(input.step_name());
      bytes += input.result().payload().size();
    });
    if (!read) return read.failure();
    return "[" + std::to_string(names.size()) + "," + std::to_string(bytes) + "]";
  });
  const auto ended = worker.run();
  if (entities) entities->close();
  if (!ended) std::cerr << to_string(ended.failure()) << "\n";
  return ended ? 0 : 1;
}
