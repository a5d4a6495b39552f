// The serving side of an app: handlers, deferred tasks, hung handlers and stopping.
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <set>
#include <thread>

#include <catch2/catch.hpp>

#include "client/app.hpp"
#include "client/app/app_state.hpp"
#include "client/client.hpp"
#include "client/log.hpp"
#include "client/plan.hpp"
#include "client/session/app_attempt.hpp"
#include "client/test_node.hpp"

namespace {

using namespace std::chrono_literals;
using Catch::Contains;
using hive::errc;

struct number {
  int value;
};

constexpr hive::task<int(number)> twice{"twice", {.backoff = 1ms}};
constexpr hive::task<int(number)> later{"later", {.backoff = 1ms}};
constexpr hive::task<void()> stuck{"stuck", {.max_attempts = 1}};
constexpr auto patience = 60s;

int doubled(number input) { return 2 * input.value; }

/// Passes values from handlers to the test.
template <class T>
class mailbox {
 public:
  void put(T value) {
    const std::lock_guard lock(mutex_);
    values_.push_back(std::move(value));
    changed_.notify_all();
  }
  T take() {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, patience, [&] { return !values_.empty(); })) throw std::runtime_error("nothing came");
    T first = std::move(values_.front());
    values_.pop_front();
    return first;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<T> values_;
};

/// For a state of the node that no event announces.
bool comes_true(const std::function<bool()>& condition) {
  const auto end = std::chrono::steady_clock::now() + patience;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(10ms);  // sleep-allowed: polls for what no event announces
  }
  return true;
}

hive::error refusal_of(const std::function<void()>& call) {
  try {
    call();
  } catch (const hive::call_error& refused) {
    return refused.cause();
  }
  return {errc::none, {}, {}};
}

hive::app_options impatient(hive::app_options options, std::uint32_t slots) {
  options.worker_name = "tested";
  options.slots = slots;
  options.version = "v1";
  options.drain_timeout = 0ms;
  options.kill_grace = 0ms;
  return options;
}

/// A node, an app that only calls, and a view of the node.
struct bench {
  hive::app_options options(std::uint32_t slots = 1) const { return impatient(node.options(), slots); }
  hive::v1::TaskStatus status(const std::string& id) {
    return view.get_task(hive::parse_task_id(id, "id").value()).value().status();
  }
  hive::v1::Worker worker() { return view.get_worker("tested").value(); }

  hive::test_node node{{.skip_time = false, .arguments = {"--set", "tasks.cancel_grace_ms=100"}}};
  hive::app caller{"caller", node.options()};
  hive::client view{hive::detail::state_of(caller)->connection};
};

struct deferred_call {
  hive::job job;
  int input;
  hive::reply<int> done;
};

/// Hands each task to the test, as the handler for an actor does.
struct forwarder {
  void operator()(hive::job& job, number input, hive::reply<int> done) const {
    calls->put({job, input.value, std::move(done)});
  }
  void set_withdrawal(hive::detail::withdrawal given) const {
    if (withdraw != nullptr) *withdraw = std::move(given);
  }

  mailbox<deferred_call>* calls;
  hive::detail::withdrawal* withdraw = nullptr;
};

TEST_CASE_METHOD(bench, "a handler gets its input and its job, on a worker that is registered as an app's") {
  mailbox<hive::job> jobs;
  hive::app app{"shop", options()};
  app.on(twice, [&, factor = std::make_unique<int>(2)](hive::job& job, const number& input) {
    job.progress(0.5, "half");
    job.log("a line");
    jobs.put(job);
    return *factor * input.value;
  });
  app.on(stuck, [] {});
  app.start();
  const auto task = caller.submit(twice, {21}, {.run_timeout = 1h});
  CHECK(task.result(patience) == 42);
  CHECK_NOTHROW(caller.run(stuck));
  const hive::job job = jobs.take();
  CHECK(job.id() == task.id());
  CHECK(job.attempt() == 1);
  CHECK(job.deadline().has_value());
  CHECK(status(task.id()).progress_message() == "half");
  CHECK_THAT(view.get_task_logs(*hive::parse_task_id(task.id(), "id"))->DebugString(), Contains("a line\\n"));
  const hive::v1::WorkerSpec spec = worker().spec();
  CHECK(spec.journal_level() == 23);
  CHECK(spec.version() == "v1");
  CHECK(spec.supports_files());
  CHECK_THAT(spec.DebugString(), Contains("strict_calls") && Contains("declared_workflows"));
}

TEST_CASE_METHOD(bench, "an app refuses a second handler, a late one, and a second start") {
  hive::app app{"shop", options()};
  CHECK(refusal_of([&] { app.start(); }).field == "on");
  hive::app_options endless = options();
  endless.drain_timeout = hive::duration::max();
  CHECK(refusal_of([&] { hive::app("shop", endless).start(); }).field == "drain_timeout");
  app.on(twice, doubled);
  CHECK(refusal_of([&] { app.on(twice, doubled); }).code == errc::already_exists);
  app.on(stuck, [&] { app.stop(); });
  app.start();
  CHECK_THAT(refusal_of([&] { app.on(later, doubled); }).message, Contains("before start()"));
  hive::app stopped{"shop", options()};
  stopped.stop();
  CHECK_THAT(refusal_of([&] { stopped.on(later, doubled); }).message, Contains("has been stopped"));
  CHECK_THAT(refusal_of([&] { app.start(); }).message, Contains("only once"));
  CHECK_THROWS_WITH(caller.run(stuck), Contains("a handler cannot call stop()"));
}

TEST_CASE_METHOD(bench, "the type of an exception decides whether the task is retried, and is reported") {
  hive::app app{"shop", options()};
  app.on(twice, [](number input) -> int {
    if (input.value == 1) throw hive::failure{"sold out"};
    if (input.value == 2) throw std::out_of_range{"no such shelf"};
    throw hive::retry_later{"busy", 1h};
  });
  app.start();
  const auto end_of = [&](const std::string& payload) {
    hive::v1::TaskSpec spec = hive::make_task("twice", payload);
    spec.mutable_retry()->set_max_attempts(2);
    spec.mutable_retry()->set_backoff_initial_ms(1);
    return view.wait_task(view.create_task(spec)->id, patience)->status();
  };
  const auto misfit = end_of(R"({"value": 1.5})");
  CHECK(misfit.attempt() == 1);
  CHECK_THAT(misfit.reason_text(), Contains("payload.value"));
  const auto refused = end_of(R"({"value": 1})");
  CHECK(refused.attempt() == 1);
  CHECK(refused.error().type() == "hive::failure");
  const auto crashed = end_of(R"({"value": 2})");
  CHECK(crashed.attempt() == 2);
  CHECK(crashed.error().type() == "std::out_of_range");
  CHECK_THAT(crashed.reason_text(), Contains("std::out_of_range: no such shelf"));
  const std::string delayed = caller.submit(twice, {3}).id();
  REQUIRE(comes_true([&] { return status(delayed).failures() > 0; }));
  CHECK(end_of(R"({"value": 2})").attempt() == 2);  // longer than the declared backoff
  CHECK(status(delayed).attempt() == 1);
}

TEST_CASE_METHOD(bench, "4,096 deferred tasks run at once on a few threads") {
  constexpr std::uint32_t count = 4096;
  mailbox<std::pair<std::thread::id, hive::reply<int>>> calls;
  hive::app app{"shop", options(count)};
  app.on(later, [&](number, hive::reply<int> done) { calls.put({std::this_thread::get_id(), std::move(done)}); });
  app.start();
  hive::task_id last;
  for (int batch = 0; batch < 8; ++batch)
    last = view.create_tasks(std::vector(count / 8, hive::make_task("later", R"({"value":1})")))->back()->id;
  std::set<std::thread::id> threads;
  std::vector<hive::reply<int>> replies;
  while (replies.size() < count) {
    auto [thread, done] = calls.take();
    threads.insert(thread);
    replies.push_back(std::move(done));
  }
  CHECK(threads.size() < count / 16);  // four, and one for each 200 ms in which they fall behind
  const auto queued = caller.submit(later, {1});
  CHECK(status(queued.id()).attempt() == 0);
  for (const auto& done : replies) done.send(7);
  CHECK(view.wait_task(last, patience)->result().payload() == "7");
  calls.take().second.send(8);
  CHECK(queued.result(patience) == 8);
}

TEST_CASE_METHOD(bench, "a reply ends its attempt once, in each of its ways") {
  mailbox<deferred_call> calls;
  hive::app app{"shop", options()};
  app.on(later, forwarder{&calls});
  app.on(twice, [](number input, const hive::reply<int>& done) {
    if (input.value < 0) throw hive::failure{"negative"};
    done.send(doubled(input));
  });
  app.start();
  CHECK(caller.run(twice, {4}) == 8);
  CHECK_THROWS_WITH(caller.run(twice, {-1}), Contains("negative"));

  const auto task = caller.submit(later, {1});
  calls.take();  // dropped
  calls.take().done.retry("not yet");
  calls.take().done.give_back("not here");
  const deferred_call last = calls.take();
  CHECK(status(task.id()).failures() == 2);
  last.done.fail("never");
  last.done.send(1);
  CHECK_THROWS_WITH(task.result(patience), Contains("never"));
  CHECK(status(task.id()).attempt() == 4);
}

TEST_CASE_METHOD(bench, "a cancel and a timeout reach a deferred task by its stop token") {
  mailbox<deferred_call> calls;
  hive::app app{"shop", options()};
  app.on(later, forwarder{&calls});
  app.start();
  const bool is_cancel = GENERATE(true, false);
  // A slow machine may not have started the handler when the time is up. The next attempt then takes its place.
  const auto task = caller.submit(later, {1}, {.max_attempts = 1'000, .run_timeout = is_cancel ? 0ms : 200ms});
  const deferred_call call = calls.take();
  mailbox<bool> stops;
  const std::stop_callback on_stop{call.job.stop_token(), [&] { stops.put(call.job.is_canceled()); }};
  if (is_cancel) task.cancel();
  CHECK(stops.take());
  call.done.retry("stopped");
  if (is_cancel) {
    CHECK_THROWS_AS(task.result(patience), hive::failure);
    CHECK(status(task.id()).state() == hive::v1::TASK_STATE_CANCELED);
  } else {
    CHECK(calls.take().job.attempt() > call.job.attempt());
  }
}

TEST_CASE_METHOD(bench, "a cancel ends a task's file transfer") {
  mailbox<hive::error> refusals;
  mailbox<bool> stops;
  hive::app app{"shop", options()};
  app.on(stuck, [&](hive::job& job) {
    const std::stop_callback on_stop{job.stop_token(), [&] { stops.put(true); }};
    app.handle_of(stuck, job.id()).cancel();
    stops.take();
    refusals.put(refusal_of([&] { std::ignore = app.upload(std::filesystem::read_symlink("/proc/self/exe")); }));
  });
  app.start();
  caller.submit(stuck);
  CHECK_THAT(refusals.take().message, Contains("stopped"));
}

TEST_CASE_METHOD(bench, "a download can be repeated, but replaces no other content") {
  std::string folder = std::filesystem::temp_directory_path() / "hive-download-XXXXXX";
  REQUIRE(::mkdtemp(folder.data()) != nullptr);
  std::ofstream{folder + "/source"} << "first";
  const hive::file stored = caller.upload(folder + "/source");
  const auto download = [&] { caller.download(stored, folder + "/copy"); };
  CHECK_NOTHROW(download());
  CHECK_NOTHROW(download());
  std::ofstream{folder + "/copy"} << "other";
  CHECK(refusal_of(download).code == errc::already_exists);
  std::filesystem::remove_all(folder);
}

TEST_CASE_METHOD(bench, "a stopping app waits for a deferred task") {
  mailbox<deferred_call> calls;
  hive::app_options chosen = options();
  chosen.drain_timeout = patience;
  hive::app app{"shop", chosen};
  app.on(later, forwarder{&calls});
  app.start();
  const auto task = caller.submit(later, {1});
  const deferred_call call = calls.take();
  const std::jthread stopping{[&] { app.stop(); }};
  CHECK(comes_true([&] { return worker().state() == hive::v1::WORKER_STATE_DRAINING; }));
  CHECK(!call.job.is_canceled());
  call.done.send(5);
  CHECK(task.result(patience) == 5);
}

TEST_CASE_METHOD(bench, "an app gives back what outlasts its drain, and a reply or a thread can outlive it") {
  mailbox<deferred_call> calls;
  const auto gate = std::make_shared<mailbox<bool>>();
  const auto events = std::make_shared<mailbox<bool>>();
  const auto captured = std::make_shared<int>();
  auto app = std::make_unique<hive::app>("shop", options(2));
  app->on(later, [&, captured](hive::job& job, number, hive::reply<int> done) {
    calls.put({job, 0, std::move(done)});
  });
  app->on(stuck, [gate, events](hive::job& job) {
    events->put(true);
    gate->take();
    job.log("too late");
    events->put(job.attempt() == 1);
  });
  app->start();
  const std::vector ids{caller.submit(later, {1}).id(), caller.submit(stuck).id()};
  const deferred_call call = calls.take();
  events->take();
  app.reset();
  CHECK(captured.use_count() == 1);
  gate->put(true);
  CHECK(events->take());
  call.job.progress(1);
  call.done.send(1);
  for (const std::string& id : ids) {
    CHECK(comes_true([&] { return status(id).state() == hive::v1::TASK_STATE_QUEUED; }));
    CHECK(status(id).failures() == 0);
  }
}

TEST_CASE_METHOD(bench, "a withdrawn type gets no more tasks, while other tasks go on") {
  mailbox<deferred_call> calls;
  hive::detail::withdrawal withdraw_later;
  hive::detail::withdrawal withdraw_twice;
  hive::app app{"shop", options(4)};
  app.on(later, forwarder{&calls, &withdraw_later});
  app.on(twice, forwarder{&calls, &withdraw_twice});
  app.start();
  const auto other = caller.submit(twice, {1});
  const deferred_call running = calls.take();
  const std::string held = caller.submit(later, {2}).id();
  const deferred_call orphan = calls.take();
  withdraw_later("the actor has died");
  orphan.done.retry("the actor has died");
  REQUIRE(comes_true([&] { return worker().spec().task_types_size() == 1 && status(held).failures() == 1; }));
  const std::string unwanted = caller.submit(later, {3}).id();
  const auto wanted = caller.submit(twice, {4});
  const deferred_call next = calls.take();
  CHECK(next.input == 4);
  CHECK(!running.job.is_canceled());
  running.done.send(2);
  next.done.send(8);
  CHECK(other.result(patience) == 2);
  CHECK(wanted.result(patience) == 8);
  CHECK(status(other.id()).attempt() == 1);
  CHECK(status(unwanted).attempt() == 0);
  CHECK_THAT(app.worker_error().value().message, Contains("the actor has died"));

  withdraw_twice("the other actor has died");
  CHECK(comes_true([&] { return worker().state() == hive::v1::WORKER_STATE_DRAINING; }));

  app.on(twice, forwarder{&calls});
  withdraw_twice("this handler has been replaced");
  const auto resumed = caller.submit(twice, {5});
  calls.take().done.send(10);
  CHECK(resumed.result(patience) == 10);
}

TEST_CASE_METHOD(bench, "withdrawing a type from a busy worker repeats no task of another type") {
  constexpr int count = 1000;
  std::atomic<int> runs{0};
  mailbox<deferred_call> calls;
  hive::detail::withdrawal withdraw;
  hive::app app{"shop", options(8)};
  app.on(later, forwarder{&calls, &withdraw});
  app.on(twice, [&](number input) {
    if (++runs == count / 2) withdraw("the actor has died");
    return doubled(input);
  });
  const auto created = view.create_tasks(std::vector(count, hive::make_task("twice", R"({"value":1})"))).value();
  app.start();
  int clean = 0;
  for (const auto& task : created) {
    const hive::v1::TaskStatus ended = view.wait_task(task->id, patience)->status();
    if (ended.state() == hive::v1::TASK_STATE_COMPLETED && ended.failures() == 0) ++clean;
  }
  CHECK(clean == count);
  CHECK(runs == count);
}

TEST_CASE_METHOD(bench, "a workflow is registered as guarded, and its body cannot submit through the app") {
  constexpr hive::workflow<void()> order{"order"};
  mailbox<hive::error> refusals;
  hive::app app{"shop", options()};
  app.on(order, [&](hive::context&) { refusals.put(refusal_of([&] { app.submit(twice, {1}); })); });
  app.start();
  caller.run(order);
  CHECK_THAT(refusals.take().message, Contains("ctx.call"));
  const hive::v1::WorkerSpec spec = worker().spec();
  REQUIRE(spec.workflows_size() == 1);
  CHECK((spec.workflows(0).is_guarded() && spec.workflows(0).is_structured() && spec.workflows(0).keeps_limits()));
}

TEST_CASE_METHOD(bench, "hung handlers give their slots back, and at their limit end the worker but no healthy task") {
  // Beside a task that outlasts the drain timeout, the worker goes on until one more is hung for each slot.
  const bool is_long = GENERATE(false, true);
  const int limit = is_long ? 6 : 4;
  const auto gate = std::make_shared<mailbox<bool>>();
  const auto starts = std::make_shared<mailbox<bool>>();
  const auto named = std::make_shared<mailbox<std::string>>();
  hive::set_log_callback([named](hive::log_level, std::string_view line) {
    if (line.starts_with("a task may be waiting")) named->put(std::string{line});
  });
  mailbox<deferred_call> calls;
  hive::app_options chosen = options(2);
  if (!is_long) chosen.drain_timeout = 1h;
  hive::app app{"shop", chosen};
  app.on(later, forwarder{&calls});
  app.on(stuck, [gate, starts] {
    starts->put(true);
    gate->take();
  });
  app.start();
  const auto healthy = caller.submit(later, {1});
  const deferred_call call = calls.take();
  for (int hung = 0; hung < limit; ++hung) {
    const auto task = caller.submit(stuck);
    starts->take();  // in the one free slot
    CHECK(worker().hung_handlers_size() == hung);
    CHECK(!app.worker_error());
    task.cancel();
  }
  CHECK(comes_true([&] { return worker().is_blocked(); }));
  if (is_long) CHECK_THAT(named->take(), Contains(healthy.id()));
  hive::set_log_callback({});
  CHECK(!call.job.is_canceled());
  call.done.send(5);
  CHECK(healthy.result(patience) == 5);
  CHECK(comes_true([&] { return worker().state() == hive::v1::WORKER_STATE_GONE; }));
  CHECK_THAT(app.worker_error().value().message, Contains("hung handlers"));
  for (int hung = 0; hung < limit; ++hung) gate->put(true);
}

TEST_CASE_METHOD(bench, "work() finishes the running task after SIGTERM, and returns 0") {
  hive::app_options chosen = options();
  chosen.drain_timeout = patience;
  hive::app app{"shop", chosen};
  app.on(twice, [](number input) { return ::kill(::getpid(), SIGTERM) + doubled(input); });
  const auto task = caller.submit(twice, {2});
  CHECK(app.work() == 0);
  CHECK(task.result(0ms) == 4);
}

TEST_CASE("work() ends its process with status 75 when hung threads reach their limit") {
  // The test starts its own program again, which then is the worker.
  if (const char* const endpoint = std::getenv("HANGING_WORKER_ENDPOINT")) {
    hive::app app{"shop", impatient({.endpoint = endpoint}, 4)};
    app.on(stuck, [&](hive::job& job) {
      app.handle_of(stuck, job.id()).cancel();
      while (true) ::pause();
    });
    FAIL("work() has returned " << app.work());
  }
  bench parent;
  for (int count = 0; count < 4; ++count) parent.caller.submit(stuck);
  const std::string command = "HANGING_WORKER_ENDPOINT=" + parent.node.options().endpoint + " /proc/" +
                              std::to_string(::getpid()) + "/exe 'work() ends its process*'";
  const int status = std::system(command.c_str());
  CHECK((WIFEXITED(status) && WEXITSTATUS(status) == 75));
  CHECK(parent.worker().state() == hive::v1::WORKER_STATE_GONE);
}

TEST_CASE_METHOD(bench, "an abandoned step is listed while its thread lives, and a retired thread frees its slot") {
  auto life = std::make_shared<bool>();
  hive::app app{"shop", options()};
  app.on(twice, doubled);
  app.on(stuck, [weak = std::weak_ptr{life}] {
    hive::handler_scope::current_attempt().abandon_step("charge", weak);
    hive::handler_scope::current_attempt().retire_thread();
  });
  app.start();
  CHECK_THROWS_AS(caller.run(stuck), hive::failure);
  CHECK(caller.run(twice, {1}) == 2);
  REQUIRE(comes_true([&] { return worker().hung_handlers_size() == 2; }));
  CHECK_THAT(worker().DebugString(), Contains("charge"));
  life.reset();
  CHECK(comes_true([&] { return worker().hung_handlers_size() == 1; }));
}

TEST_CASE_METHOD(bench, "a task cannot wait for an unfinished task that its worker could run") {
  constexpr hive::task<int(number)> outer{"outer"};
  hive::app other{"other", node.options()};
  other.on(later, doubled);
  other.start();
  hive::app app{"shop", options()};
  app.on(twice, doubled);
  std::string finished;
  app.on(outer, [&](number input) {
    if (input.value == 1) return app.run(twice, input);
    if (input.value == 2) return app.submit(twice, input).result();
    if (input.value == 3) {
      hive::plan steps;
      return app.run(steps, steps.add("first", twice, 1));
    }
    if (input.value == 4) {
      hive::app_options respelled = node.options();
      respelled.endpoint.replace(0, respelled.endpoint.find(':'), "localhost");
      return hive::app{"same cluster", respelled}.run(twice, input);
    }
    return app.run(later, input) + app.handle_of(twice, finished).result();
  });
  finished = caller.submit(twice, {10}).id();
  app.start();
  CHECK(caller.handle_of(twice, finished).result(patience) == 20);
  for (const int way : {1, 2, 3, 4}) {
    const auto task = caller.submit(outer, {way});
    CHECK_THROWS_WITH(task.result(patience), Contains("ctx.call"));
    CHECK(status(task.id()).attempt() == 1);
  }
  CHECK(caller.run(outer, {5}) == 30);
}

}  // namespace
