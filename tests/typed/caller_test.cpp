#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <set>
#include <thread>

#include <catch2/catch.hpp>

#include "client/app/task_spec.hpp"
#include "client/calls/channel.hpp"
#include "client/client.hpp"
#include "client/hive.hpp"
#include "client/test_node.hpp"
#include "client/worker.hpp"
#include "tests/client/tcp_relay.hpp"

namespace {

using namespace std::chrono_literals;
using hive::errc;
using hive::detail::ending;

struct number {
  int value;
};

constexpr hive::task<number(number)> echo{"calls.echo"};
constexpr hive::task<number(number)> unserved{"calls.unserved"};
constexpr hive::task<void()> broken{"calls.broken"};
constexpr hive::workflow<std::string()> ask_people{"calls.ask_people"};
constexpr hive::workflow<int()> stuck{"calls.stuck"};

/// Passes values from callbacks to the test.
template <class T>
class mailbox {
 public:
  void put(T value) {
    const std::lock_guard lock(mutex_);
    values_.push_back(std::move(value));
    changed_.notify_all();
  }
  auto sink() {
    return [this](T value) { put(std::move(value)); };
  }
  T take() {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, 100s, [this] { return !values_.empty(); })) throw std::runtime_error("nothing came");
    T value = std::move(values_.front());
    values_.pop_front();
    return value;
  }
  std::size_t size() {
    const std::lock_guard lock(mutex_);
    return values_.size();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<T> values_;
};

template <class Call>
hive::error refusal_of(Call call) {
  try {
    call();
  } catch (const hive::call_error& refusal) {
    return refusal.cause();
  }
  return {errc::none, {}, {}};
}

template <class Call>
hive::failure failure_of(Call call) {
  try {
    call();
  } catch (const hive::failure& failed) {
    return failed;
  }
  throw std::logic_error("the call has not failed");
}

/// A node with an app, and with a client and a worker of the untyped API.
struct site {
  [[nodiscard]] hive::config::client_config settings() const {
    hive::config::client_config chosen;
    chosen.endpoint = node.options().endpoint;
    return chosen;
  }

  void start_worker() {
    hive::worker_options options;
    options.name = "untyped";
    options.connection = settings();
    worker.emplace(options);
    worker->on(echo.type, [](hive::task_context& task) -> hive::task_outcome { return task.payload(); });
    worker->on(broken.type,
               [](hive::task_context&) -> hive::task_outcome { throw hive::task_error("no paper", false); });
    REQUIRE(worker->start());
  }

  void request(const hive::detail::declared& called, int value, mailbox<ending>& to,
               const hive::task_options& options = {}) const {
    hive::detail::request(*state, called, hive::encode(number{value}), options, to.sink());
  }

  hive::test_node node{{.skip_time = false}};
  mailbox<ending> ends;
  std::optional<hive::app> app{std::in_place, "calls", node.options()};
  std::shared_ptr<hive::detail::app_state> state = hive::detail::state_of(*app);
  std::shared_ptr<hive::client> client = hive::connect(settings()).value();
  std::optional<hive::worker> worker;
};

/// A node with an app whose connection can be cut, and with a client that is not affected.
struct relayed_site {
  explicit relayed_site(std::optional<hive::duration> call_timeout = {}, std::vector<std::string> arguments = {})
      : node{{.skip_time = false, .arguments = std::move(arguments)}},
        app{"calls", {.endpoint = "127.0.0.1:" + std::to_string(relay.port()), .call_timeout = call_timeout}} {
    hive::config::client_config settings;
    settings.endpoint = endpoint;
    // With the process's runtime, the app would use the client's connection.
    static const auto* const second = new std::shared_ptr<hive::runtime>(std::make_shared<hive::runtime>());
    client.emplace(hive::channel::open(settings, *second).value());
  }

  hive::task_id create() {
    hive::v1::TaskSpec spec = hive::detail::make_spec(unserved, {}, {.queue = "night", .delay = 1h}).value();
    return client->create_task(std::move(spec))->id;
  }

  hive::test_node node;
  const std::string endpoint = node.options().endpoint;
  hive::test::tcp_relay relay{static_cast<std::uint16_t>(std::stoi(endpoint.substr(endpoint.rfind(':') + 1)))};
  hive::app app;
  std::optional<hive::client> client;
};

std::string spec_text(const hive::detail::declared& called, const hive::task_options& options) {
  const auto spec = hive::detail::make_spec(called, {}, options);
  return spec ? spec->ShortDebugString() : spec.failure().field;
}

TEST_CASE("an app ignores edition 2028, and refuses another edition and wrong options") {
  const hive::test_node node;
  const hive::app_options good = node.options();
  const hive::error old = refusal_of([&] { hive::app("shop", 2027, good); });
  CHECK(old.field == "edition");
  CHECK_THAT(old.message, Catch::Contains("hive::app{\"shop\"}") && Catch::Contains("docs/upgrade/2.0.md"));
  hive::app released{"shop", 2028, {.endpoint = good.endpoint, .ignores_environment = true}};
  CHECK_FALSE(released.submit(unserved, {1}).id().empty());
  CHECK(refusal_of([] { hive::app{"", 2028}; }).field == "name");
  CHECK(refusal_of([] { hive::app{"", {}}; }).field == "name");
  CHECK(refusal_of([&] { hive::app("", good); }).field == "name");
  CHECK(refusal_of([&] { hive::app("shop", {.endpoint = good.endpoint, .call_timeout = 0s}); }).field ==
        "call_timeout");
}

TEST_CASE("a call's options and the declared ones become the task that Python makes") {
  constexpr hive::task<void()> declared{
      "a.t", {.queue = "slow", .priority = 3, .max_attempts = 5, .run_timeout = 2s, .limits = {"db", "api:x=2"}}};
  CHECK(spec_text(broken, {}) == R"(type: "calls.broken" retry { fallback_attempts: 10 })");
  CHECK(spec_text(declared, {.priority = 0, .backoff = 2s, .backoff_multiplier = 1.5, .limits = {"api:y"}}) ==
        R"(type: "a.t" retry { max_attempts: 5 backoff_initial_ms: 2000 backoff_multiplier_permille: 1500 } )"
        R"(timeouts { run_ms: 2000 } limits { name: "db" units: 1 } limits { name: "api" key: "y" units: 1 } )"
        R"(queue: "slow")");
  const hive::task_options serial{.unique = {{.key = "k", .lasting = hive::unique_options::span::waiting}}};
  CHECK_THAT(spec_text(broken, serial),
             Catch::EndsWith(R"(unique { key: "calls.broken:k" lasting: WAITING is_serial: true })"));
  CHECK_THAT(spec_text(ask_people, {.unique = {{.key = "k"}}}),
             Catch::EndsWith(R"(unique { key: "k" is_type_checked: true })"));
  CHECK_THAT(spec_text(broken, {.idempotency_key = "\n"}),
             Catch::Contains("01ba4719c80b6fe911b091a7c05124b64eeece964e09c058ef8f9805daca546b"));

  const hive::file scan{std::string(64, 'a'), 12};
  const auto with_files = hive::detail::make_spec(echo, hive::encode(std::vector{scan, scan})).value();
  REQUIRE(with_files.files_size() == 1);
  CHECK(with_files.files(0).bytes() == 12);

  CHECK(spec_text(declared, {.max_attempts = 6}) == "max_attempts");
  CHECK(spec_text(broken, {.max_attempts = 0}) == "max_attempts");
  CHECK(spec_text(broken, {.delay = -1s}) == "delay");
  CHECK(spec_text(broken, {.backoff = 0s}) == "backoff");
  CHECK(spec_text(broken, {.backoff_jitter = 2}) == "backoff_jitter");
  CHECK(spec_text(broken, {.limits = {"db=many"}}) == "limits");
  CHECK(spec_text(broken, {.unique = hive::unique_options{}}) == "unique.key");
  CHECK(spec_text(broken, {.title = "\xff"}) == "title");
}

TEST_CASE("a handle gives the result, or says why there is none") {
  site here;
  here.start_worker();
  hive::app& app = *here.app;
  CHECK(app.run(echo, {7}).value == 7);

  const auto first = app.submit(echo, {8}, {.idempotency_key = "once"});
  CHECK(app.submit(echo, {8}, {.idempotency_key = "once"}).id() == first.id());
  CHECK(refusal_of([&] { app.submit(echo, {9}, {.idempotency_key = "once"}); }).code == errc::already_exists);
  CHECK(app.handle_of(echo, first.id()).result(hive::duration::max()).value == 8);
  CHECK(refusal_of([&] { app.handle_of(broken, first.id()).result(); }).field == "id");
  CHECK(refusal_of([&] { app.handle_of(echo, "task-00000000zzzzz").result(); }).code == errc::not_found);
  CHECK(refusal_of([&] { app.handle_of(echo, "nonsense!"); }).code == errc::invalid_argument);
  CHECK_THROWS_AS(app.run(hive::task<std::string(number)>{echo.type}, {1}), hive::bad_value);

  const hive::failure failed = failure_of([&] { app.run(broken); });
  CHECK_THAT(failed.what(), Catch::StartsWith("calls.broken (task-") && Catch::EndsWith("no paper"));
  CHECK(failed.state() == hive::final_state::failed);

  const auto waiting = app.submit(unserved, {1});
  CHECK(refusal_of([&] { waiting.result(0s); }).code == errc::deadline_exceeded);
  CHECK(refusal_of([&] { waiting.result(20ms); }).code == errc::deadline_exceeded);
  waiting.cancel("not needed");
  CHECK(failure_of([&] { waiting.result(); }).state() == hive::final_state::canceled);
}

TEST_CASE("a handle signals, approves, rejects and resolves") {
  site here;
  hive::app_options options = here.node.options();
  options.replay_always = false;  // each suspension then stands for a wait
  hive::app server{"server", options};
  server.on(ask_people, [](hive::context& ctx) {
    const auto name = ctx.signal<std::string>("name");
    const hive::approval_answer first = ctx.approval("first");
    const hive::approval_answer second = ctx.approval("second");
    return name + (first ? " yes " : " no ") + first.data + (second ? " yes " : " no ") + second.message;
  });
  server.on(stuck, [](hive::context& ctx) {
    const auto wire = []() -> int { throw std::runtime_error("the bank is down"); };
    return ctx.step("wire", {.backoff = 1h, .backoff_max = 1h}, wire);
  });
  server.start();
  auto events = here.client->subscribe({}).value();
  const auto await = [&](std::string_view name, const std::string& id) {
    hive::v1::TaskEvent seen;
    while (seen.name() != name || to_string(hive::task_id{seen.task_id()}) != id) seen = events.next(100s)->task();
  };
  const auto run = here.app->submit(ask_people);
  CHECK(run.signal("name", "Ada", "key").empty());
  CHECK_FALSE(run.signal("name", "Bob", "key").empty());  // the node warns that the key had another value
  await("task.approval_requested", run.id());
  run.approve("first", "fine", 5);
  await("task.approval_requested", run.id());
  run.reject("second", "too late");
  CHECK(run.result() == "Ada yes 5 no too late");
  CHECK(refusal_of([&] { run.signal("name"); }).code == errc::failed_precondition);

  const auto mended = here.app->submit(stuck);
  await("task.suspended", mended.id());
  CHECK(mended.resolve("wire", 42).empty());
  CHECK(mended.result() == 42);
  const auto given_up = here.app->submit(stuck);
  await("task.suspended", given_up.id());
  given_up.resolve_as_failed("wire", "paid by hand");
  CHECK_THAT(failure_of([&] { given_up.result(); }).what(), Catch::Contains("paid by hand"));
}

TEST_CASE("a task parks a run that has a journal, instead of repeating its effects") {
  site here;
  auto events = here.client->subscribe({}).value();
  const auto await_suspension = [&] {
    while (events.next(100s).value().task().name() != "task.suspended") continue;
  };
  std::atomic<int> charges = 0;
  hive::app_options options = here.node.options();
  options.replay_always = false;  // the first suspension is then the wait
  std::optional<hive::app> server{std::in_place, "server", options};
  server->on(hive::workflow<number(number)>{echo.type}, [&](hive::context& ctx, number input) {
    ctx.step(
        "charge", [](std::atomic<int>& count) { ++count; }, std::ref(charges));
    ctx.signal("go");
    return input;
  });
  server->start();
  const auto run = here.app->submit(echo, {1});
  await_suspension();

  const bool is_in_app = GENERATE(true, false);
  server.emplace("server", options);
  SECTION("after a signal") { run.signal("go"); }
  SECTION("after a cancel") { run.cancel(); }
  if (is_in_app) {
    server->on(echo, [&](number input) { return ++charges, input; });
    server->start();
  } else {
    here.worker.emplace(hive::worker_options{.name = "untyped", .connection = here.settings()});
    REQUIRE(here.worker->on(echo.type, [&](hive::task_context& task) { return ++charges, task.payload(); }).start());
  }
  CHECK_THROWS_WITH(run.result(100s), Catch::Contains("is parked") && Catch::Contains("declare it as a workflow"));
  CHECK(charges == 1);
  here.worker.reset();
}

TEST_CASE("a handle changes no task that has got its id after a loss of data") {
  std::optional<hive::test_node> node{std::in_place, hive::test_node_options{.skip_time = false}};
  const std::string address = node->options().endpoint;
  hive::app app{"calls", node->options()};
  const auto submit_each_kind = [&] {
    hive::plan plan;
    return std::vector{app.submit(stuck), app.submit(stuck, {.unique = {{.key = "k"}}}),
                       app.submit(plan, plan.add("only", stuck))};
  };
  const auto lost = submit_each_kind();
  node.emplace(hive::test_node_options{.skip_time = false, .arguments = {"--listen", address}});
  const auto strangers = submit_each_kind();
  for (std::size_t i = 0; i < lost.size(); ++i) {
    REQUIRE(lost[i].id() == strangers[i].id());
    const auto is_refused = Catch::Contains("has given its id to another task");
    CHECK_THROWS_WITH(lost[i].cancel(), is_refused);
    CHECK_THROWS_WITH(lost[i].signal("name"), is_refused);
    CHECK_THROWS_WITH(lost[i].approve(), is_refused);
    CHECK_THROWS_WITH(lost[i].resolve("wire"), is_refused);
    CHECK_THROWS_WITH(lost[i].result(0s), is_refused);
    CHECK(refusal_of([&] { strangers[i].result(0s); }).code == errc::deadline_exceeded);
    strangers[i].cancel();
  }
}

TEST_CASE("a task may wait only for tasks that its worker cannot run, or that have ended") {
  constexpr hive::task<int(std::string)> waits{"calls.waits"};
  constexpr hive::task<int()> own{"calls.own"};
  site here;
  here.start_worker();
  hive::app& app = *here.app;
  app.on(own, []() -> int { return 3; });
  app.on(broken, [] { throw std::out_of_range("no paper"); });
  app.on(waits, [&](const std::string& what) {
    if (what == "other") return app.run(echo, {2}).value;
    return what == "own" ? app.run(own) : app.handle_of(own, what).result();
  });
  app.start();
  CHECK(app.run(waits, "other") == 2);
  const auto ended = app.submit(own);
  ended.result();
  CHECK(app.run(waits, ended.id()) == 3);
  for (const std::string& what : {std::string{"own"}, app.submit(own, {.delay = 1h}).id()})
    CHECK_THAT(failure_of([&] { app.run(waits, what); }).what(), Catch::Contains("use ctx.call"));
  here.worker.reset();
  CHECK(failure_of([&] { app.run(broken, {.max_attempts = 1}); }).error_type() == "std::out_of_range");
}

TEST_CASE("a handler's wait for another task ends at its own cancel") {
  constexpr hive::task<void()> waits{"calls.waits", {.max_attempts = 1}};
  mailbox<errc> codes;
  site here;
  hive::app& app = *here.app;
  const auto awaited = app.submit(unserved, {1});
  app.on(waits, [&] {
    codes.put(errc::none);
    codes.put(refusal_of([&] { awaited.result(); }).code);
  });
  app.start();
  const auto waiting = app.submit(waits);
  codes.take();
  waiting.cancel();
  CHECK(codes.take() == errc::unavailable);
  CHECK(refusal_of([&] { awaited.result(0s); }).code == errc::deadline_exceeded);
}

TEST_CASE("only replace() gives a type another handler") {
  site here;
  hive::app& app = *here.app;
  const auto mock = [](number) { return number{42}; };
  CHECK(refusal_of([&] { app.replace(echo, mock); }).code == errc::not_found);
  struct withdrawing {
    hive::detail::withdrawal* kept;
    void set_withdrawal(const hive::detail::withdrawal& withdraw) const { *kept = withdraw; }
    number operator()(number given) const { return given; }
  };
  hive::detail::withdrawal withdraw;
  app.on(echo, withdrawing{&withdraw});
  CHECK(refusal_of([&] { app.on(echo, mock); }).code == errc::already_exists);
  app.replace(echo, mock);
  withdraw("the actor of the old handler has ended");
  app.start();
  CHECK(app.run(echo, {1}).value == 42);
  CHECK(refusal_of([&] { app.replace(echo, mock); }).code == errc::failed_precondition);
}

TEST_CASE("a task asks for resources and capabilities, and sees its grant") {
  constexpr hive::task<std::string()> train{
      "calls.train", {.resources = {"gpus=2", "memory=1KiB"}, .required_capabilities = {"cuda"}}};
  constexpr hive::task<std::string(std::string)> waits{"calls.waits"};
  const hive::task_options less{.resources = {"gpus=0.5"}, .required_capabilities = {"cuda", "fast"}};
  CHECK_THAT(spec_text(train, less),
             Catch::Contains(R"("calls.train" required_capabilities: "cuda" required_capabilities: "fast")"));
  CHECK(spec_text(train, {.resources = {"gpus"}}) == "resources");
  const hive::test_node node{{.skip_time = false}};
  hive::app_options options = node.options();
  options.resources = {"gpus=[7]", "memory=1GiB"};
  options.capabilities = {"cuda", "fast"};
  hive::app app{"calls", options};
  app.on(train, [](hive::job& job) {
    return hive::encode(
        std::tuple{job.resource("gpus"), job.resource("memory").value().amount == 1024, job.resource("cpus")});
  });
  app.on(waits, [&](const std::string& need) { return app.submit(train, {.resources = {need}}).result(1ms); });
  app.start();
  CHECK(app.run(train, less) == R"([{"amount":0.5,"items":["7"]},true,null])");
  const auto wait_with = [&](const char* need) { return app.run(waits, need, {.max_attempts = 1}); };
  CHECK_THROWS_WITH(wait_with("disks=1"), Catch::Contains("has not ended in time"));
  CHECK_THROWS_WITH(wait_with("gpus=2"), Catch::Contains("use ctx.call"));
}

TEST_CASE("thousands of waits share a few subscriptions, and each gets its own result") {
  constexpr int count = 2'000;
  site here;
  for (int i = 0; i < count; ++i) here.request(echo, i, here.ends);
  here.app->submit(unserved, {0});  // travels behind the others
  CHECK(here.client->status()->subscribers() <= 10);
  here.start_worker();
  std::set<int> results;
  for (int i = 0; i < count; ++i) results.insert(here.ends.take().decoded<number>().value);
  CHECK(results.size() == count);
  here.app.reset();
  CHECK(here.ends.size() == 0);
}

TEST_CASE("requests beyond the bound are refused until one ends") {
  mailbox<bool> completions;
  site here;
  hive::app_options options = here.node.options();
  options.requests_max = 2;
  hive::app app{"calls", options};
  here.state = hive::detail::state_of(app);
  here.request(unserved, 1, here.ends);
  const auto waiting = app.submit(unserved, {2});
  waiting.then([&](const auto& ended) { completions.put(ended.is_completed()); });
  CHECK(refusal_of([&] { here.request(echo, 3, here.ends); }).code == errc::resource_exhausted);
  CHECK(refusal_of([&] { waiting.then([](const auto&) {}); }).code == errc::resource_exhausted);
  waiting.cancel();
  CHECK(!completions.take());
  here.request(echo, 5, here.ends, {.title = std::string(300, 'x')});
  CHECK(here.ends.take().refused.value().code == errc::invalid_argument);
  here.start_worker();
  here.request(echo, 6, here.ends);
  CHECK(here.ends.take().decoded<number>().value == 6);
}

TEST_CASE("destroying an app ends each open wait once") {
  constexpr std::size_t count = 30;
  mailbox<errc> codes;
  site here;
  const auto waiting = here.app->submit(unserved, {1});
  for (std::size_t i = 0; i < count; ++i) {
    here.request(unserved, 1, here.ends);
    waiting.then([&](const hive::outcome<number>& ended) { codes.put(refusal_of([&] { ended.get(); }).code); });
  }
  hive::detail::subscribe(
      *here.state, {}, [](const auto&, const auto&) {}, [&](const hive::error& why) { codes.put(why.code); });
  SECTION("from outside") {
    here.app.reset();
    CHECK(codes.size() == count + 1);
  }
  SECTION("from one of its callbacks") {
    const auto last = here.app->submit(unserved, {2});
    last.then([&](const auto&) { here.app.reset(); });
    REQUIRE(here.client->cancel_task(*hive::parse_task_id(last.id())));
  }
  for (std::size_t i = 0; i < count; ++i) CHECK(here.ends.take().refused.value().code == errc::unavailable);
  for (std::size_t i = 0; i < count + 1; ++i) CHECK(codes.take() == errc::unavailable);
  CHECK(codes.size() + here.ends.size() == 0);
  CHECK(refusal_of([&] { waiting.result(); }).code == errc::unavailable);
  CHECK(refusal_of([&] { here.request(echo, 1, here.ends); }).code == errc::unavailable);
}

TEST_CASE("a callback may block on hive, and its exception is logged") {
  mailbox<std::string> lines;
  mailbox<int> results;
  site here;
  here.start_worker();
  hive::set_log_callback([&](hive::log_level, std::string_view text) { lines.put(std::string{text}); },
                         hive::log_level::error);
  here.app->submit(echo, {1}).then([&](const hive::outcome<number>& ended) {
    results.put(here.app->run(echo, {ended.get().value + 1}).value);
    throw std::runtime_error("oops");
  });
  CHECK(results.take() == 2);
  CHECK_THAT(lines.take(), Catch::Contains("a callback has thrown an exception: oops"));
  hive::set_log_callback({});
}

TEST_CASE("waits outlast an outage that is longer than the call timeout") {
  mailbox<std::string> messages;
  relayed_site here{500ms};
  std::vector<hive::task_id> ids;
  const auto wait_for_more = [&] {
    for (int i = 0; i < 10; ++i) {
      ids.push_back(here.create());
      here.app.handle_of(unserved, to_string(ids.back())).then([&](const hive::outcome<number>& ended) {
        messages.put(failure_of([&] { ended.get(); }).what());
      });
    }
  };
  wait_for_more();
  here.relay.swallow_answers();
  wait_for_more();
  for (const hive::task_id id : ids) REQUIRE(here.client->cancel_task(id, "gone"));
  for (int i = 0; i < 2; ++i) CHECK(refusal_of([&] { here.app.submit(unserved, {0}); }).code != errc::none);
  here.relay.cut();
  std::set<std::string> seen;
  for (std::size_t i = 0; i < ids.size(); ++i) seen.insert(messages.take());
  for (const hive::task_id id : ids) CHECK(seen.contains("calls.unserved (" + to_string(id) + ") was canceled: gone"));
}

TEST_CASE("a wait ends although the event of its task's end was purged during an outage") {
  mailbox<std::string> messages;
  relayed_site here{{}, {"--set", "events.retention_ms=1000", "--set", "events.ack_timeout_ms=1000"}};
  const auto await = [](const auto& condition) {
    while (!condition()) std::this_thread::sleep_for(20ms);  // sleep-allowed: no event tells of these
  };
  const auto waiting = here.app.submit(unserved, {0});
  waiting.then([&](const hive::outcome<number>& ended) { messages.put(failure_of([&] { ended.get(); }).what()); });
  await([&] { return here.client->status()->subscribers() == 1; });
  // These reads travel behind the subscription's answer and the wait's own read, whose retry would find the end.
  for (int i = 0; i < 3; ++i) CHECK(refusal_of([&] { waiting.result(0s); }).code == errc::deadline_exceeded);
  here.relay.swallow_answers();
  hive::v1::ReadEventsRequest missed;
  missed.set_after_seq(here.client->read_events({})->last_seq());
  REQUIRE(here.client->cancel_task(*hive::parse_task_id(waiting.id()), "gone"));
  // The node keeps recent events in memory, until one comes that has no subscriber.
  await([&] { return here.client->status()->subscribers() == 0; });
  here.create();
  await([&] { return !here.client->read_events(missed); });
  CHECK(here.client->read_events(missed).failure().field == "after_seq");
  CHECK(messages.size() == 0);
  here.relay.cut();
  CHECK_THAT(messages.take(), Catch::EndsWith("gone"));
}

TEST_CASE("events come whole, in order and once, and a window holds them back through a lost connection") {
  using delivery = std::pair<hive::event, hive::detail::acknowledgment>;
  constexpr std::uint32_t window = 4;
  mailbox<delivery> slow;
  mailbox<delivery> quick;
  relayed_site here;
  const auto listen = [&](const hive::event_options& options, mailbox<delivery>& to) {
    const auto pass = [&to](hive::event one, hive::detail::acknowledgment done) {
      to.put({std::move(one), std::move(done)});
    };
    return hive::detail::subscribe(*hive::detail::state_of(here.app), options, pass, {});
  };
  listen({.names = {"task.created"}, .window = window}, slow);
  const auto stop_quick = listen({.task_types = {unserved.type}}, quick);
  std::vector<std::string> ids;
  const auto create_and_see = [&] {
    ids.push_back(to_string(here.create()));
    hive::event seen = quick.take().first;
    CHECK(seen.task_id == ids.back());
    return seen;
  };
  const hive::event first = create_and_see();
  CHECK(first.name == "task.created");
  CHECK(first.state == "scheduled");
  CHECK(first.type == unserved.type);
  CHECK(first.fields.at("queue") == "night");
  CHECK(first.fields.at("due_at").ends_with('Z'));
  for (int i = 0; i < 10; ++i) create_and_see();
  here.relay.cut();
  for (int i = 0; i < 10; ++i) create_and_see();
  CHECK(slow.size() <= window);
  for (const std::string& id : ids) {
    const auto [one, acknowledge] = slow.take();
    CHECK(one.task_id == id);
    acknowledge();
  }

  stop_quick();
  listen({.task_ids = {ids[0], ids[5]}, .after = first.seq}, quick);
  CHECK(quick.take().first.task_id == ids[5]);
  CHECK(refusal_of([&] { listen({.names = {"No Such"}}, quick); }).field == "filter.names[0]");
}

}  // namespace
