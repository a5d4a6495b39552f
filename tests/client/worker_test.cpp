#include <catch2/catch.hpp>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <csignal>
#include <future>
#include <optional>

#include "client/worker.hpp"
#include "tests/client/worker_script.hpp"

namespace hive {
namespace {

using namespace std::chrono_literals;
using namespace test::worker_script;
using test::fake_node;

bool wait_status(worker& one, worker_status wanted) {
  const auto end = std::chrono::steady_clock::now() + 10s;
  while (one.status() != wanted && std::chrono::steady_clock::now() < end) one.wait(5ms);
  return one.status() == wanted;
}

TEST_CASE("of a short task only the end is reported") {
  fake_node node;
  worker one(options_for(node));
  one.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  REQUIRE(wait_report(node, 1, v1::TaskReport::kCompleted));
  std::lock_guard lock(node.script().mutex);
  REQUIRE(node.script().reports.size() == 1);
  const auto& message = node.script().reports.front();
  REQUIRE(message.reports_size() == 1);
  CHECK(message.reports(0).completed().result() == "hello");
  CHECK(message.session() == 1);
  CHECK(message.prefetch() == 0);  // one run says little
}

TEST_CASE("what a short task reports before its end comes after its start") {
  fake_node node;
  worker one(options_for(node));
  one.on("talks", [](task_context& task) {
    task.log(v1::TaskLogChunk::STREAM_STDOUT, "a line\n");
    return task.payload();
  });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1, "talks"));
  REQUIRE(wait_report(node, 1, v1::TaskReport::kCompleted));
  std::lock_guard lock(node.script().mutex);
  std::vector<v1::TaskReport::BodyCase> order;
  for (const auto& message : node.script().reports) {
    for (const auto& report : message.reports()) order.push_back(report.body_case());
  }
  CHECK(order == std::vector{v1::TaskReport::kStarted, v1::TaskReport::kLog, v1::TaskReport::kCompleted});
}

TEST_CASE("a worker of short tasks asks for tasks ahead, and gives them back when one takes long") {
  fake_node node;
  handler_gate slow;
  auto options = options_for(node);
  options.slots = 1;
  options.prefetch_max = 50;
  worker one(options);
  one.on("echo", [](task_context& task) { return task.payload(); });
  one.on("slow", [&](task_context& task) { return slow.pass(task); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  const auto last_wish = [&] {
    std::lock_guard lock(node.script().mutex);
    return node.script().reports.empty() ? 0U : node.script().reports.back().prefetch();
  };
  // Runs that the scheduler interrupts are long: the mean needs a few more then.
  std::uint64_t task = 0;
  while (last_wish() == 0 && task < 1'000) {
    node.assign(assignment_of(++task, 1));
    REQUIRE(wait_report(node, task, v1::TaskReport::kCompleted));
  }
  CHECK(last_wish() > 0);
  CHECK(last_wish() <= 50);

  const std::uint64_t first = task + 1;
  node.assign(assignment_of(first, 1, "slow"));
  node.assign(assignment_of(first + 1, 1));
  node.assign(assignment_of(first + 2, 1));
  REQUIRE(wait_report(node, first + 1, v1::TaskReport::kReturned));
  REQUIRE(wait_report(node, first + 2, v1::TaskReport::kReturned));
  {
    std::lock_guard lock(node.script().mutex);
    CHECK(find_report(node.script(), first + 1, v1::TaskReport::kReturned)->returned().is_untouched());
  }
  CHECK(last_wish() == 0);
  slow.open();
  REQUIRE(wait_report(node, first, v1::TaskReport::kCompleted));
}

TEST_CASE("failures carry their message and whether to try again") {
  fake_node node;
  worker one(options_for(node));
  one.on("throws", [](task_context&) -> task_outcome { throw std::runtime_error("oops"); });
  one.on("final", [](task_context&) -> task_outcome { throw task_error("never", false); });
  one.on("error", [](task_context&) -> task_outcome { return error{errc::invalid_argument, "bad", "x"}; });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1, "throws"));
  node.assign(assignment_of(2, 1, "final"));
  REQUIRE(wait_report(node, 1, v1::TaskReport::kFailed));
  REQUIRE(wait_report(node, 2, v1::TaskReport::kFailed));
  node.assign(assignment_of(3, 1, "error"));
  node.assign(assignment_of(4, 1, "unknown"));
  REQUIRE(wait_report(node, 3, v1::TaskReport::kFailed));
  REQUIRE(wait_report(node, 4, v1::TaskReport::kReturned));
  std::lock_guard lock(node.script().mutex);
  CHECK(find_report(node.script(), 1, v1::TaskReport::kFailed)->failed().is_retryable());
  CHECK(find_report(node.script(), 1, v1::TaskReport::kFailed)->failed().message() == "oops");
  CHECK_FALSE(find_report(node.script(), 2, v1::TaskReport::kFailed)->failed().is_retryable());
  CHECK_FALSE(find_report(node.script(), 3, v1::TaskReport::kFailed)->failed().is_retryable());
}

TEST_CASE("a worker parks an old run that has a journal, and does not call its handler") {
  fake_node node;
  worker one(options_for(node));
  std::atomic<bool> has_run{false};
  one.on("echo", [&](task_context& task) { return has_run = true, task.payload(); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  auto run = assignment_of(1, 1);
  run.mutable_journal()->add_entries()->mutable_key()->set_kind(v1::JournalKey::KIND_STEP);
  node.assign(run);
  REQUIRE(wait_report(node, 1, v1::TaskReport::kParked));
  CHECK_FALSE(has_run);
  const std::lock_guard lock(node.script().mutex);
  CHECK_THAT(find_report(node.script(), 1, v1::TaskReport::kParked)->parked().message(),
             Catch::Contains("declare it as a workflow of an app"));
}

TEST_CASE("a worker declares the journal level, unless it runs only commands") {
  const std::string type = GENERATE("echo", "process");
  fake_node node;
  worker one(options_for(node));
  REQUIRE(one.on(type, [](task_context& task) { return task.payload(); }).start());
  REQUIRE(one.wait_active(10s));
  const std::lock_guard lock(node.script().mutex);
  CHECK(node.script().registrations.front().spec().journal_level() == (type == "process" ? 0 : 23));
}

TEST_CASE("a worker gives back a task of a cluster below rules level 23, rests, and works after the upgrade") {
  fake_node node;
  worker one(options_for(node));
  REQUIRE(one.on("echo", [](task_context& task) { return task.payload(); }).start());
  REQUIRE(one.wait_active(10s));
  auto early = assignment_of(1, 1);
  early.set_journal_level(22);
  node.assign(early);
  REQUIRE(wait_report(node, 1, v1::TaskReport::kReturned));
  REQUIRE(node.script().wait_for([&] { return node.script().drains == 2; }));  // the rest has begun and ended
  node.assign(assignment_of(2, 1));
  CHECK(wait_report(node, 2, v1::TaskReport::kCompleted));
  const std::lock_guard lock(node.script().mutex);
  const auto& returned = find_report(node.script(), 1, v1::TaskReport::kReturned)->returned();
  CHECK(returned.is_untouched());
  CHECK_THAT(returned.why(), Catch::Contains("release 1.4.0 or later"));
}

TEST_CASE("a worker that comes back goes on with what the node lets it keep") {
  fake_node node;
  worker one(options_for(node));
  handler_gate pause;
  one.on("echo", [&](task_context& task) { return pause.pass(task); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  pause.entered.get_future().wait();
  node.relay().cut();
  REQUIRE(node.script().wait_for([&] { return node.script().registrations.size() == 2; }));
  {
    std::lock_guard lock(node.script().mutex);
    REQUIRE(node.script().registrations[1].running_size() == 1);
    CHECK(node.script().registrations[1].running(0).task_id() == 1);
    CHECK(node.script().registrations[0].spec().incarnation() == node.script().registrations[1].spec().incarnation());
  }
  REQUIRE(one.wait_active(10s));
  pause.open();
  REQUIRE(wait_report(node, 1, v1::TaskReport::kCompleted));
  CHECK_FALSE(pause.left.get_future().get());
}

TEST_CASE("a worker that holds more than the node takes in one list leaves out the task whose end it sent first") {
  constexpr int listed_max = 4'096;
  constexpr std::uint64_t last = listed_max + 1;
  constexpr std::uint64_t first_ended = 7;
  const auto lists = [](const auto& message, std::uint64_t id) {
    return std::any_of(message.running().begin(), message.running().end(),
                       [id](const v1::TaskAttempt& attempt) { return attempt.task_id() == id; });
  };
  fake_node node;
  node.script().reports_to_swallow = 1'000;
  worker one(options_for(node));
  one.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(first_ended, 1));
  REQUIRE(wait_report(node, first_ended, v1::TaskReport::kCompleted));
  for (std::uint64_t task = 1; task <= last; ++task) {
    if (task != first_ended) node.assign(assignment_of(task, 1));
  }
  REQUIRE(node.script().wait_for([&] { return lists(node.script().last_heartbeat, last); }));
  node.relay().cut();
  REQUIRE(node.script().wait_for([&] { return node.script().registrations.size() == 2; }));
  const std::lock_guard lock(node.script().mutex);
  node.script().reports_to_swallow = 0;
  CHECK(node.script().last_heartbeat.running_size() == listed_max);
  CHECK(node.script().registrations[1].running_size() == listed_max);
  CHECK_FALSE(lists(node.script().registrations[1], first_ended));
}

TEST_CASE("a task that the node took away is canceled, and reported only as what takes no slot any more") {
  fake_node node;
  node.script().keep_running = false;
  worker one(options_for(node));
  handler_gate pause;
  one.on("echo", [&](task_context& task) { return pause.pass(task); });
  one.on("other", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  pause.entered.get_future().wait();
  node.relay().cut();
  CHECK(pause.left.get_future().get());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(2, 2, "other"));
  REQUIRE(wait_report(node, 2, v1::TaskReport::kCompleted));
  CHECK(wait_report(node, 1, v1::TaskReport::kCanceled));
}

TEST_CASE("an assignment of an older session is ignored") {
  fake_node node;
  worker one(options_for(node));
  one.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 99));
  node.assign(assignment_of(2, 1));
  REQUIRE(wait_report(node, 2, v1::TaskReport::kCompleted));
  std::lock_guard lock(node.script().mutex);
  CHECK(find_report(node.script(), 1, v1::TaskReport::kCompleted) == nullptr);
}

TEST_CASE("a report that is refused as stale is dropped with its task") {
  fake_node node;
  node.script().refuse_reports = true;
  worker one(options_for(node));
  handler_gate pause;
  one.on("echo", [&](task_context& task) { return pause.pass(task); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  // The started report is refused: the handler is told to stop, and all that is said then is that its slot is free.
  CHECK(pause.left.get_future().get());
  CHECK(wait_report(node, 1, v1::TaskReport::kCanceled));
  one.drain();
  REQUIRE(one.wait(10s));
}

TEST_CASE("a worker follows the advice rather than the code, and replaces a refused end only once") {
  fake_node node;
  v1::TaskResultItem& refusal = node.script().answer_to_ends.emplace();
  refusal.mutable_status()->set_code(v1::ERROR_CODE_UNAVAILABLE);
  refusal.mutable_advice()->set_action(v1::ReportAdvice::ACTION_FAIL_ATTEMPT);
  refusal.mutable_advice()->set_message("as advised");
  refusal.mutable_advice()->set_is_retryable(true);
  worker one(options_for(node));
  one.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  REQUIRE(wait_report(node, 1, v1::TaskReport::kFailed));
  one.drain();
  REQUIRE(one.wait(10s));
  const std::lock_guard lock(node.script().mutex);
  const v1::TaskReport::Failed& failed = find_report(node.script(), 1, v1::TaskReport::kFailed)->failed();
  CHECK(failed.message() == "as advised");
  CHECK(failed.is_retryable());
  const auto is_failure = [](const v1::ReportTasksRequest& sent) { return sent.reports(0).has_failed(); };
  CHECK(std::ranges::count_if(node.script().reports, is_failure) == 1);
}

TEST_CASE("what is no lease any more is named in heartbeats for as long as its handler works on it") {
  fake_node node;
  node.script().refuse_reports = true;
  worker one(options_for(node));
  std::promise<void> told;
  std::promise<void> go_on;
  one.on("echo", [&](task_context& task) -> task_outcome {
    const std::stop_callback on_stop(task.cancel_token(), [&] { told.set_value(); });
    go_on.get_future().wait();
    return task_canceled{};
  });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  told.get_future().wait();  // its first report was refused: the attempt is somebody else's
  const auto heartbeats_with = [&](int running, bool is_after_answer) {
    const auto& last = node.script().last_heartbeat;
    return last.running_size() == running && (!is_after_answer || last.answered_number() > 0) && last.number() > 0;
  };
  CHECK(node.script().wait_for([&] { return heartbeats_with(1, true); }));
  {
    const std::lock_guard lock(node.script().mutex);
    CHECK(node.script().last_heartbeat.running(0).task_id() == 1);
    CHECK_FALSE(node.script().last_heartbeat.running(0).has_ended());
  }
  go_on.set_value();
  CHECK(node.script().wait_for([&] { return heartbeats_with(0, true); }));
  CHECK(wait_report(node, 1, v1::TaskReport::kCanceled));
}

TEST_CASE("a task whose time is over is stopped a little later and reported as that, whatever its handler says") {
  fake_node node;
  worker one(options_for(node));
  std::promise<std::chrono::steady_clock::duration> left;
  std::promise<bool> said;
  const auto answer = GENERATE(0, 1, 2, 3);
  one.on("echo", [&](task_context& task) -> task_outcome {
    left.set_value(task.deadline().value_or(std::chrono::steady_clock::time_point{}) -
                   std::chrono::steady_clock::now());
    std::promise<void> stopped;
    const std::stop_callback on_stop(task.cancel_token(), [&] { stopped.set_value(); });
    stopped.get_future().wait();
    said.set_value(task.is_time_over());
    switch (answer) {
      case 0:
        return task_canceled{};
      case 1:
        return task_failure{"broke off", false, "half", "text/plain"};
      case 2:
        return task_returned{"no time"};
      default:
        throw task_error("broke off");
    }
  });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  auto timed = assignment_of(1, 1);
  timed.set_run_limit_ms(200);
  const auto assigned_at = std::chrono::steady_clock::now();
  node.assign(timed);
  CHECK(left.get_future().get() <= 200ms);
  CHECK(said.get_future().get());
  CHECK(std::chrono::steady_clock::now() - assigned_at >= 200ms);
  REQUIRE(wait_report(node, 1, v1::TaskReport::kFailed));
  const std::lock_guard lock(node.script().mutex);
  const auto& failed = find_report(node.script(), 1, v1::TaskReport::kFailed)->failed();
  CHECK(failed.is_time_over());
  CHECK(failed.result() == (answer == 1 ? "half" : ""));
}

TEST_CASE("a task without a limit has no deadline, and one that ends in time is completed") {
  fake_node node;
  worker one(options_for(node));
  one.on("echo", [](task_context& task) { return task.deadline() ? "limited" : "free"; });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  auto timed = assignment_of(2, 1);
  timed.set_run_limit_ms(60'000);
  node.assign(timed);
  REQUIRE(wait_report(node, 1, v1::TaskReport::kCompleted));
  REQUIRE(wait_report(node, 2, v1::TaskReport::kCompleted));
  const std::lock_guard lock(node.script().mutex);
  CHECK(find_report(node.script(), 1, v1::TaskReport::kCompleted)->completed().result() == "free");
  CHECK(find_report(node.script(), 2, v1::TaskReport::kCompleted)->completed().result() == "limited");
}

TEST_CASE("a handler that calls itself canceled although nobody asked has failed") {
  fake_node node;
  worker one(options_for(node));
  one.on("echo", [](task_context&) { return task_canceled{}; });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  REQUIRE(wait_report(node, 1, v1::TaskReport::kFailed));
  const std::lock_guard lock(node.script().mutex);
  const auto& failed = find_report(node.script(), 1, v1::TaskReport::kFailed)->failed();
  CHECK(failed.is_retryable());
  CHECK_FALSE(failed.is_time_over());
}

TEST_CASE("a task that must be known to have started runs when that was acknowledged") {
  fake_node node;
  node.script().is_holding = true;
  worker one(options_for(node));
  std::atomic<bool> has_run{false};
  one.on("echo", [&](task_context& task) {
    has_run = true;
    return task.payload();
  });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  auto suspect = assignment_of(1, 1);
  suspect.set_must_confirm_start(true);
  node.assign(suspect);
  REQUIRE(wait_report(node, 1, v1::TaskReport::kStarted));
  CHECK_FALSE(has_run);
  node.release_held();
  REQUIRE(wait_report(node, 1, v1::TaskReport::kCompleted));
  CHECK(has_run);
}

TEST_CASE("drain finishes what runs, reports it and deregisters") {
  fake_node node;
  worker one(options_for(node));
  handler_gate pause;
  one.on("echo", [&](task_context& task) { return pause.pass(task); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  pause.entered.get_future().wait();
  one.drain();
  CHECK_FALSE(one.wait(0ms));
  pause.open();
  REQUIRE(one.wait(10s));
  std::lock_guard lock(node.script().mutex);
  CHECK(node.script().is_deregistered);
  CHECK(find_report(node.script(), 1, v1::TaskReport::kCompleted) != nullptr);
}

TEST_CASE("a signal ends a worker within its drain timeout also when its node is gone") {
  std::optional<fake_node> node(std::in_place);
  auto options = options_for(*node);
  options.drain_timeout = 100ms;
  worker one(options);
  handler_gate pause;
  one.on("echo", [&](task_context& task) { return pause.pass(task); });
  auto ended = std::async(std::launch::async, [&] { return one.run(); });
  REQUIRE(wait_status(one, worker_status::active));
  node->assign(assignment_of(1, 1));
  pause.entered.get_future().wait();
  node.reset();
  REQUIRE(wait_status(one, worker_status::connecting));
  std::raise(SIGTERM);
  REQUIRE(ended.wait_for(10s) == std::future_status::ready);
  CHECK(ended.get());
  CHECK(pause.left.get_future().get());
}

TEST_CASE("a handler may log and report progress from its stop callback") {
  fake_node node;
  worker one(options_for(node));
  handler_gate pause;
  one.on("echo", [&](task_context& task) {
    std::promise<void> said;
    const std::stop_callback last_words(task.cancel_token(), [&] {
      task.log(v1::TaskLogChunk::STREAM_STDOUT, "told to stop\n");
      task.progress(0.5, "halfway");
      said.set_value();
    });
    auto outcome = pause.pass(task);
    said.get_future()
        .wait();  // the gate hears of it first, and a callback that is destroyed before its turn is not called
    return outcome;
  });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node.assign(assignment_of(1, 1));
  pause.entered.get_future().wait();
  auto stopped = std::async(std::launch::async, [&] { one.stop(); });
  REQUIRE(stopped.wait_for(10s) == std::future_status::ready);
  CHECK(pause.left.get_future().get());
  CHECK(wait_report(node, 1, v1::TaskReport::kLog));
}

TEST_CASE("a task that waits for room to log can be stopped when its node is gone") {
  std::optional<fake_node> node(std::in_place);
  auto options = options_for(*node);
  worker one(options);
  std::promise<void> entered;
  std::promise<void> go_on;
  one.on("echo", [&](task_context& task) {
    entered.set_value();
    go_on.get_future().wait();
    const std::string piece(1U << 20U, 'x');
    for (int i = 0; i < 10; ++i) task.log(v1::TaskLogChunk::STREAM_STDOUT, piece);
    return task_canceled{};
  });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  node->assign(assignment_of(1, 1));
  entered.get_future().wait();
  node.reset();
  REQUIRE(wait_status(one, worker_status::connecting));
  go_on.set_value();
  // By then it has filled the room and waits, or it does not have to.
  CHECK_FALSE(one.wait(50ms));
  auto stopped = std::async(std::launch::async, [&] { one.stop(); });
  REQUIRE(stopped.wait_for(10s) == std::future_status::ready);
}

TEST_CASE("a stop from another thread during the start stops the worker") {
  // start() copies the handlers, so a copy shows that it has begun.
  struct copied_handler {
    explicit copied_handler(std::function<void()>& callback) : on_copy(&callback) {}
    copied_handler(const copied_handler& other) : on_copy(other.on_copy) {
      if (*on_copy) std::exchange(*on_copy, nullptr)();
    }
    std::string operator()(task_context& task) const { return task.payload(); }
    std::function<void()>* on_copy;
  };
  fake_node node;
  std::function<void()> on_copy;
  worker one(options_for(node));
  one.on("echo", copied_handler(on_copy));
  std::future<void> stopped;
  on_copy = [&] {
    stopped = std::async(std::launch::async, [&] { one.stop(); });
    stopped.wait_for(100ms);
  };
  REQUIRE(one.start());
  REQUIRE(stopped.valid());
  REQUIRE(stopped.wait_for(10s) == std::future_status::ready);
  CHECK(one.status() == worker_status::stopped);
}

/// Returns when the node has the worker's registration, and holds its answer back.
void start_until_registering(worker& one, fake_node& node) {
  {
    const std::lock_guard lock(node.script().mutex);
    node.script().holds_registrations = true;
  }
  one.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  REQUIRE(node.script().wait_for([&] { return !node.script().held.empty(); }));
}

TEST_CASE("a worker that drains while it registers ends the new session") {
  fake_node node;
  worker one(options_for(node));
  start_until_registering(one, node);
  one.drain();
  node.release_held();
  REQUIRE(one.wait(10s));
  const std::lock_guard lock(node.script().mutex);
  CHECK(node.script().is_deregistered);
}

TEST_CASE("a worker that drains while it registers ends if the connection is lost") {
  fake_node node;
  worker one(options_for(node));
  start_until_registering(one, node);
  one.drain();
  node.relay().cut();
  REQUIRE(one.wait(10s));
  const std::lock_guard lock(node.script().mutex);
  CHECK(node.script().registrations.size() == 1);
}

TEST_CASE("a stopped worker stays stopped when its registration is answered late") {
  fake_node node;
  worker one(options_for(node));
  start_until_registering(one, node);
  one.stop();
  REQUIRE(one.status() == worker_status::stopped);
  node.release_held();
  {
    // A worker that took up the session would ask the node to drain it.
    std::unique_lock lock(node.script().mutex);
    CHECK_FALSE(node.script().changed.wait_for(lock, 500ms, [&] { return node.script().drains > 0; }));
  }
  CHECK(one.status() == worker_status::stopped);
}

TEST_CASE("options that cannot work are refused") {
  worker_options options;
  options.name = "w";
  worker without_handlers(options);
  CHECK(without_handlers.start().failure().field == "on");
  options.slots = 0;
  worker without_slots(options);
  without_slots.on("x", [](task_context&) { return "x"; });
  CHECK(without_slots.start().failure().field == "slots");
}

TEST_CASE("a worker whose words are not UTF-8 does not start, and says which") {
  worker_options options;
  options.name = "w";
  options.labels = {{"zone", "\xFF"}};
  worker one(options);
  one.on("x", [](task_context&) { return "x"; });
  const auto refused = one.start();
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::invalid_argument);
  CHECK(refused.failure().field == "labels");
}

}  // namespace
}  // namespace hive
