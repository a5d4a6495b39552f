// Typed workflows against a real node. Their workers replay after every entry.
#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <thread>

#include <catch2/catch.hpp>

#include "client/app/app_state.hpp"
#include "client/client.hpp"
#include "client/durable/replayer.hpp"
#include "client/hive.hpp"
#include "client/rehearsal/dry_run.hpp"
#include "client/test_node.hpp"

namespace {

using namespace std::chrono_literals;
using Catch::Contains;
using hive::context;
using texts = std::vector<std::string>;

struct order {
  std::string kind;
};
struct card {
  int cents;
  std::string api_token;
};

constexpr hive::workflow<std::string(order)> flow{"flow"};
constexpr hive::workflow<std::string()> echo{"echo"};
constexpr hive::task<int(order)> ship{"ship", {.backoff = 1ms, .backoff_max = 5ms}};
constexpr hive::step_options quick{.backoff = 1ms, .backoff_max = 1ms};
constexpr auto patience = 60s;
constexpr const char* asleep = "warning\n  the code has changed: the run sleeps until the signal 'go' comes";

/// The world outside: it keeps a list of the effects.
class ledger {
 public:
  /// Returns how often this effect has happened.
  int add(const std::string& effect) {
    const std::lock_guard lock(mutex_);
    effects_.push_back(effect);
    return static_cast<int>(std::ranges::count(effects_, effect));
  }
  texts take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(effects_, {});
  }

 private:
  std::mutex mutex_;
  texts effects_;
};

void await_stop() {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any{}.wait(lock, hive::step_stop_token(), [] { return false; });
}

[[noreturn]] void swallow_cancels(context& ctx) {
  while (true) {
    try {
      ctx.signal("go");
    } catch (const hive::failure&) {  // NOLINT(bugprone-empty-catch): the mistake under test
    }
  }
}

std::string two(const std::string& from, const std::string& to) { return from + ">" + to; }
std::string with_signal(context& ctx, const std::string& first) { return two(first, ctx.signal<std::string>("to")); }

/// A node, and an app that serves `flow` with the given code.
struct rig {
  explicit rig(std::function<std::string(context&, const std::string&)> code, bool skip_time = false)
      : node{{.skip_time = skip_time}} {
    app.on(flow, [code = std::move(code)](context& ctx, const order& input) { return code(ctx, input.kind); });
    app.on(echo, [](context& ctx) { return ctx.signal<std::string>("say"); });
    app.on(ship, [this](const order& input) {
      if (input.kind == "refused") throw hive::failure{"no courier"};
      if (input.kind == "down" && is_down) throw std::runtime_error{"down"};
      return static_cast<int>(input.kind.size());
    });
    app.start();
  }

  static hive::task_id id_of(const hive::handle<std::string>& run) { return *hive::parse_task_id(run.id()); }

  template <class Condition>
  hive::v1::JournalStatus await(hive::task_id id, Condition condition) {
    const auto end = std::chrono::steady_clock::now() + patience;
    for (;; std::this_thread::sleep_for(10ms)) {  // sleep-allowed: polls for what no event announces
      const hive::v1::TaskStatus status = client.get_task(id)->status();
      if (condition(status)) return status.journal();
      if (std::chrono::steady_clock::now() > end) FAIL(status.DebugString());
    }
  }
  /// Returns why the run is parked, once no worker has it.
  std::string parked(const hive::handle<std::string>& run) {
    const auto is_parked = [](const auto& status) {
      const auto state = status.state();
      return status.journal().has_parking() && state != hive::v1::TASK_STATE_QUEUED &&
             (state == hive::v1::TASK_STATE_BLOCKED || state == hive::v1::TASK_STATE_SCHEDULED);
    };
    return await(id_of(run), is_parked).parking().message();
  }
  /// Waits until the run is suspended for this signal or approval.
  void asks(const hive::handle<std::string>& run, const std::string& name) {
    hive::v1::GetJournalRequest request;
    request.set_task_id(id_of(run).value);
    request.set_only_asked(true);
    request.set_name(name);
    await(id_of(run), [&](const auto& status) {
      return status.state() == hive::v1::TASK_STATE_BLOCKED && !client.journal(request)->journal().entries().empty();
    });
  }
  /// One line for each entry: its name, value and arguments.
  std::string journal(const hive::handle<std::string>& run) {
    hive::v1::GetJournalRequest request;
    request.set_task_id(id_of(run).value);
    const auto page = client.journal(request);
    std::string lines;
    for (const auto& entry : page->journal().entries())
      lines += entry.key().name() + " " + entry.value() + " " + entry.arguments() + "\n";
    return lines;
  }
  std::string log(const hive::handle<std::string>& run) {
    const auto page = client.get_task_logs(id_of(run));
    std::string text;
    for (const auto& chunk : page->chunks()) text += chunk.data();
    return text;
  }
  /// Makes a parked run try again now, unless it is doing so already.
  void wake(const hive::handle<std::string>& run) { static_cast<void>(client.retry_task(id_of(run))); }
  /// Waits as an app outside tests does, because an attempt from before the fix may park the run once more.
  std::string result_after_fix(const hive::handle<std::string>& run) const {
    hive::app caller{"caller", {.endpoint = node.options().endpoint, .ignores_environment = true}};
    return caller.handle_of(flow, run.id()).result(patience);
  }

  std::atomic<bool> is_down = true;
  hive::test_node node;
  hive::app app{"shop", node.options()};
  hive::client client{hive::detail::state_of(app)->connection};
};

}  // namespace

TEST_CASE("a failure or a cancel undoes a block in reverse order, and a retry repeats an undo that has failed") {
  ledger world;
  const auto refund = [](ledger& to, const card& paid) {
    if (to.add("refund " + std::to_string(paid.cents)) <= 11 && paid.cents == 1) throw std::runtime_error{"down"};
  };
  const auto unbook = [](ledger& to, const std::string& kind) {
    if (to.add("unbook") == 1 && kind == "stuck") throw hive::failure{"no such booking"};
  };
  rig shop{[&](context& ctx, const std::string& kind) {
    ctx.log("begins");
    try {
      return ctx.with_undo([&](hive::undo& undo) {
        undo.add("refund", quick, refund, std::ref(world), card{kind == "canceled" ? 1 : 2, "hunter2"});
        ctx.step("charge", &ledger::add, std::ref(world), "charge");
        undo.add("unbook", unbook, std::ref(world), kind);
        ctx.start(echo);
        if (kind == "stuck") ctx.call(ship, {"refused"});
        return ctx.signal<std::string>("address", 72h);
      });
    } catch (const hive::run_canceled&) {
      ctx.shield([&] { ctx.step("mail", &ledger::add, std::ref(world), "mail"); });
    }
    ctx.step("after", &ledger::add, std::ref(world), "the cancel was not final");
    return std::string{};
  }};

  const auto canceled = shop.app.submit(flow, {"canceled"});
  shop.asks(canceled, "address");
  CHECK_THAT(shop.journal(canceled), Contains("ctx.undo:refund {\"open\":1} \n"));
  canceled.cancel();
  CHECK_THROWS_WITH(canceled.result(patience), Contains(canceled.id() + ") was canceled"));
  CHECK(shop.client.get_task(rig::id_of(canceled))->status().state() == hive::v1::TASK_STATE_CANCELED);
  texts expected{"charge", "unbook"};
  expected.insert(expected.end(), 12, "refund 1");
  expected.emplace_back("mail");
  CHECK(world.take() == expected);
  CHECK(shop.log(canceled).rfind("begins") == 0);
  CHECK_THAT(shop.log(canceled), Contains("try 10 of the step 'refund'") && !Contains("try 11"));

  const auto stuck = shop.app.submit(flow, {"stuck"});
  CHECK_THROWS_WITH(stuck.result(patience), Contains("no such booking"));
  REQUIRE(shop.client.retry_task(rig::id_of(stuck)));
  CHECK_THROWS_WITH(stuck.result(patience), Contains("no courier"));
  CHECK(world.take() == texts{"charge", "unbook", "refund 2", "unbook"});
}

TEST_CASE("a canceled run advises a retry for a cleanup that it has skipped, but not for one that it has cut short") {
  rig shop{[](context& ctx, const std::string& kind) {
    try {
      if (kind == "cut") ctx.call(ship, {"refused"});
      return ctx.call(echo);
    } catch (const hive::failure&) {
      return ctx.call(echo, {.name = "refund"});
    }
  }};
  const bool is_cut = GENERATE(true, false);
  const auto run = shop.app.submit(flow, {is_cut ? "cut" : "skipped"});
  shop.await(rig::id_of(run), [&](const auto& status) {
    return status.state() == hive::v1::TASK_STATE_BLOCKED && status.journal().entries() == (is_cut ? 2 : 1);
  });
  run.cancel();
  CHECK_THROWS_WITH(run.result(patience), Contains("was canceled"));
  const hive::v1::TaskStatus status = shop.client.get_task(rig::id_of(run))->status();
  CHECK(status.error().type() == (is_cut ? "CutCleanup" : "SkippedCleanup"));
  CHECK(Contains("retry repeats the cleanup").match(status.reason_text()) == !is_cut);
  CHECK(status.has_lost_work());
}

TEST_CASE("a deployment that does not fit a run parks it, and the run goes on after the fix") {
  ledger world;
  std::atomic<bool> is_deployed = false;
  const auto price = [](ledger& to, int cents) { return to.add("charge"), cents; };
  rig shop{[&](context& ctx, const std::string& kind) {
    const auto has = [&](const char* change) { return is_deployed && kind == change; };
    if (has("accepted")) ctx.accept_changed_arguments();
    return ctx.with_undo([&](hive::undo& undo) {
      if (!has("no undo")) undo.add("refund", price, std::ref(world), has("other refund") ? 1000 : 900);
      if (has("guarded") && ctx.changed("tax")) ctx.step("tax", price, std::ref(world), 1);
      if (has("type"))
        ctx.step(
            "charge", [](int) { return std::string{}; }, 900);
      if (has("return")) return std::string{"early"};
      ctx.step(has("name") ? "debit" : "charge", price, std::ref(world), has("price") || has("accepted") ? 1000 : 900);
      const hive::approval_answer answer = ctx.approval("go", {.prompt = has("prompt") ? "Refund?" : "Ship?"});
      return answer.message.substr(has("bug") ? 100 : 0);
    });
  }};
  const std::map<std::string, std::string> causes{{"no undo", "owes the undo 'refund'"},
                                                  {"other refund", "'refund' was added with other arguments"},
                                                  {"type", "result of the step 'charge' does not fit"},
                                                  {"return", "it returns, but has not asked for"},
                                                  {"name", "new work, but has not asked for charge"},
                                                  {"price", "accept_changed_arguments()"},
                                                  {"prompt", "was asked as 'Ship?'"},
                                                  {"bug", "std::out_of_range"},
                                                  {"accepted", ""},
                                                  {"guarded", ""}};
  std::map<std::string, hive::handle<std::string>> runs;
  for (const auto& [kind, cause] : causes)
    shop.asks(runs.emplace(kind, shop.app.submit(flow, {kind})).first->second, "go");
  is_deployed = true;
  for (const auto& [kind, run] : runs) run.approve({}, "fine");
  for (const auto& [kind, cause] : causes) {
    CAPTURE(kind);
    if (cause.empty()) CHECK(runs.at(kind).result(patience) == "fine");
    if (!cause.empty()) CHECK_THAT(shop.parked(runs.at(kind)), Contains(cause) && !Contains("1000"));
  }
  CHECK_THAT(shop.log(runs.at("price")), !Contains("1000"));
  is_deployed = false;
  for (const auto& [kind, run] : runs) shop.wake(run);
  for (const auto& [kind, run] : runs) CHECK(shop.result_after_fix(run) == "fine");
  CHECK(world.take() == texts(causes.size(), "charge"));
}

TEST_CASE("a rehearsal says which runs new code would break and why, and runs nothing") {
  ledger world;
  const auto price = [](ledger& to, int cents) { return to.add("charge"), cents; };
  const auto mail = [](ledger& to, const std::string& id) { to.add(id); };
  const auto code = [&](context& ctx, const std::string& change) {
    if (change == "accepted") ctx.accept_changed_arguments();
    return ctx.with_undo([&](hive::undo& undo) {
      if (change != "no undo") undo.add("refund", price, std::ref(world), change == "refund" ? 1000 : 900);
      if (change == "guarded" && ctx.changed("tax")) ctx.step("tax", price, std::ref(world), 1);
      if (change != "skipped")
        ctx.step("charge", price, std::ref(world), change == "price" || change == "accepted" ? 1000 : 900);
      if (change == "added" || change == "no wait") ctx.step("mail", mail, std::ref(world), ctx.uuid());
      if (change == "unknown") ctx.step("tax", price, std::ref(world), 1);
      if (change == "no wait" || change == "unknown") return change;
      if (change == "child") ctx.call(ship, {"box"});
      return ctx.signal<std::string>("go");
    });
  };
  rig shop{[&](context& ctx, const std::string&) { return code(ctx, {}); }};
  const std::map<std::string, std::string> expected{
      {"no undo", "bug\n  the code has changed: the run owes the undo 'refund'"},
      {"refund", "bug\n  the undo 'refund' was added with other arguments"},
      {"price", "bug\n  the step 'charge' was recorded with other arguments"},
      {"submit", "bug\n  hive::call_error"},
      {"accepted", "warning\n  the step 'charge' was recorded with other arguments"},
      {"skipped", "warning\n  the code has changed: it waits, but has not asked for charge"},
      {"guarded", ""},
      {"added", ""},
      {"unknown", "unchecked\n  the code has changed: the run sleeps until the signal 'go' comes, but only the result"},
      {"no wait", asleep},
      {"child", asleep}};
  std::map<std::string, hive::handle<std::string>> runs;
  for (const auto& one : expected)
    shop.asks(runs.emplace(one.first, shop.app.submit(flow, {one.first})).first->second, "go");
  const std::string journal = shop.journal(runs.at("added"));

  hive::app next{"shop", shop.node.options()};
  CHECK_THROWS_WITH(next.rehearse(), Contains("no workflow"));
  next.on(flow, [&](context& ctx, const order& input) {
    if (input.kind == "submit") next.submit(ship, input);
    return code(ctx, input.kind);
  });
  const hive::rehearsal found = next.rehearse();
  for (const auto& [change, lines] : expected) {
    if (!lines.empty()) CHECK_THAT(to_string(found), Contains(runs.at(change).id() + "  flow  " + lines));
  }
  CHECK_THAT(to_string(found), Contains("\n10 runs checked: 4 with a bug, 4 with a warning; 1 could not be checked\n"));
  CHECK(found.exit_status() == 1);
  CHECK(world.take() == texts(expected.size(), "charge"));
  CHECK(shop.journal(runs.at("added")) == journal);
  CHECK(to_string(shop.app.rehearse()) == "11 runs checked: all would continue\n");
  CHECK(next.rehearse({.version = "other"}).checked == 0);

  hive::app blocked{"shop", shop.node.options()};
  const auto gate = std::make_shared<std::atomic<bool>>(false);
  blocked.on(flow, [gate](context&, const order&) { return gate->wait(false), std::string{}; });
  const hive::rehearsal stuck = blocked.rehearse({.timeout = 1ms});
  CHECK_THAT(to_string(stuck), Contains("0 runs checked; 11 could not be checked"));
  CHECK(stuck.exit_status() == 2);
  *gate = true;
  gate->notify_all();
}

TEST_CASE("a rehearsal finds runs that would stay asleep, values that do not fit, and dropped types") {
  static constexpr hive::task<int(order)> pack{"pack"};
  static constexpr hive::task<int(order)> gone{"gone"};
  static constexpr hive::task<int(order)> foreign{"mail.send"};
  rig shop{[](context& ctx, const std::string& kind) {
    if (kind == "result") ctx.all(std::vector<hive::any_pending>{ctx.start(ship, {"box"})});
    if (kind == "input") ctx.start(pack, {"box"});
    if (kind == "gone") ctx.start(gone, {"box"});
    if (kind == "foreign") ctx.start(foreign, {"box"});
    ctx.signal("go");
    return std::string{};
  }};
  const std::map<std::string, std::string> expected{
      {"renamed", asleep},
      {"sleep", asleep},
      {"removed", asleep},
      {"later", "warning\n  the stored signal 'card' would be rejected"},
      {"started", "warning\n  the stored value of the signal 'card' does not fit"},
      {"result", "warning\n  the stored value of the call 'ship' does not fit"},
      {"input", "bug\n  its child task-"},
      {"gone", "bug\n  its child task-"},
      {"foreign", ""},
      {"timeout", ""},
      {"fits", ""}};
  std::map<std::string, hive::handle<std::string>> runs;
  for (const auto& one : expected) {
    const auto& run = runs.emplace(one.first, shop.app.submit(flow, {one.first})).first->second;
    shop.asks(run, "go");
    run.signal("card", order{"visa"});
  }
  const auto dropped = shop.app.submit(echo);
  shop.asks(dropped, "say");

  hive::app next{"shop", shop.node.options()};
  next.on(hive::task<int(card)>{"pack"}, [](const card& given) { return given.cents; });
  next.on(flow, [](context& ctx, const order& input) {
    const std::string& kind = input.kind;
    if (kind == "result") ctx.start(hive::task<card(order)>{"ship"}, {"box"});
    if (kind == "input") ctx.start(pack, {"box"});
    if (kind == "gone") ctx.start(gone, {"box"});
    if (kind == "foreign") ctx.start(foreign, {"box"});
    if (kind == "started") static_cast<void>(ctx.start_signal<card>("card"));
    if (kind == "removed") return kind;
    if (kind == "sleep") ctx.start_sleep("go", 1s).result();
    ctx.signal(kind == "renamed" ? "start" : "go", kind == "timeout" ? std::optional{1h} : std::nullopt);
    ctx.start_sleep("pause", 1h).result();
    return kind == "later" ? ctx.signal<card>("card").api_token : ctx.signal<order>("card").kind;
  });
  const std::string report = to_string(next.rehearse());
  for (const auto& [kind, lines] : expected) {
    if (!lines.empty()) CHECK_THAT(report, Contains(runs.at(kind).id() + "  flow  " + lines));
  }
  CHECK_THAT(report, Contains("cannot start: payload") && Contains("cannot start: the app has no handler for gone"));
  CHECK_THAT(report, Contains(dropped.id() + "  echo  unchecked\n  the app has no handler for echo"));
  CHECK_THAT(report, Contains("\n11 runs checked: 2 with a bug, 6 with a warning; 1 could not be checked\n"));

  hive::app_options elsewhere = shop.node.options();
  elsewhere.queues = {"other"};
  hive::app other{"packer", elsewhere};
  other.on(gone, [](const order&) { return 1; });
  other.start();
  other.run(gone, {"box"}, {.queue = "other"});
  CHECK_THAT(to_string(next.rehearse()), !Contains("no handler for gone"));
}

TEST_CASE("a child that somebody else cancels says so") {
  rig shop{[](context& ctx, const std::string&) {
    const auto child = ctx.start(echo);
    ctx.signal("go");
    return child.result();
  }};
  const auto run = shop.app.submit(flow, {});
  shop.asks(run, "go");
  hive::v1::ListTasksRequest children;
  children.set_parent_task_id(rig::id_of(run).value);
  const std::string child = to_string(hive::task_id{shop.client.list_tasks(children)->tasks(0).id()});
  shop.app.handle_of(echo, child).cancel();
  run.signal("go");
  CHECK_THROWS_WITH(run.result(patience), Catch::EndsWith("(" + child + ") was canceled"));
}

TEST_CASE("an outage parks a run, until it ends, a sibling fails or an operator resolves the step") {
  ledger world;
  const auto pay = [](ledger& to) -> int {
    throw hive::retry_later{"down", to.add(hive::step_key()) < 10 ? hive::duration{1ms} : 1h};
  };
  rig shop{[&](context& ctx, const std::string& kind) {
    if (kind == "child") return std::to_string(ctx.call(ship, {"down"}));
    if (kind == "sibling") ctx.all(ctx.start(ship, {"down"}), ctx.start(ship, {"refused"}));
    try {
      return std::to_string(ctx.step("pay", pay, std::ref(world)));
    } catch (const hive::step_failed& failed) {
      return failed.entry() + " " + failed.error_type();
    }
  }};
  const auto completed = shop.app.submit(flow, {"step"});
  CHECK_THAT(shop.parked(completed), Contains("down"));
  const texts keys = world.take();
  CHECK(keys == texts(10, keys.at(0)));
  completed.resolve("pay", "seven");
  CHECK_THAT(shop.parked(completed), Contains("does not fit") && Contains("resolve --result again"));
  shop.await(rig::id_of(completed), [&](const auto&) {
    try {
      return completed.resolve("pay", 7), true;
    } catch (const hive::call_error&) {
      return false;  // a worker is trying the run again
    }
  });
  CHECK(shop.result_after_fix(completed) == "7");

  const auto failed = shop.app.submit(flow, {"step"});
  shop.parked(failed);
  failed.resolve_as_failed("pay", "give up");
  CHECK(failed.result(patience) == "pay Resolved");
  CHECK(shop.app.run(flow, {"step"}, {.max_attempts = 2}) == "pay hive::retry_later");

  CHECK_THROWS_WITH(shop.app.submit(flow, {"sibling"}).result(patience), Contains("no courier"));
  const auto parent = shop.app.submit(flow, {"child"});
  shop.await(rig::id_of(parent), [](const auto& status) { return status.journal().has_parking(); });
  shop.is_down = false;
  CHECK(parent.result(patience) == "4");
}

TEST_CASE("a step's effect is not repeated after a late success, a bad result, ten timeouts or its only try") {
  ledger world;
  const auto work = [](ledger& to, const std::string& kind) {
    to.add(kind);
    if (kind == "late" || kind == "slow" || kind == "once") await_stop();
    if (kind == "slow" || kind == "once") throw std::runtime_error{"stopped"};
    return kind == "garbled" ? std::string{"\xff"} : kind == "large" ? std::string(2U << 20U, 'x') : kind;
  };
  const auto code = [&](context& ctx, const std::string& kind) {
    hive::step_options options = quick;
    if (kind == "once") options.max_attempts = 1;
    if (kind == "late" || kind == "slow") options.timeout = 1ms;
    return ctx.step("work", options, work, std::ref(world), kind);
  };
  rig shop{code};
  CHECK(shop.app.run(flow, {"late"}) == "late");
  CHECK_THROWS_WITH(shop.app.run(flow, {"garbled"}), Contains("the step 'work' failed: result"));
  CHECK_THROWS_WITH(shop.app.run(flow, {"large"}), Contains("the step 'work' failed"));
  CHECK(world.take() == texts{"late", "garbled", "large"});
  const auto slow = shop.app.submit(flow, {"slow"});
  shop.await(rig::id_of(slow), [](const auto& status) { return status.journal().stalled_steps() == 1; });
  CHECK(world.take() == texts(10, "slow"));

  shop.app.stop();
  hive::app_options options = shop.node.options();
  options.drain_timeout = 0ms;
  const auto once = shop.app.submit(flow, {"once"});
  for (const bool is_first : {true, false}) {
    hive::app worker{"shop", options};
    worker.on(flow, [&](context& ctx, const order& input) { return code(ctx, input.kind); });
    worker.start();
    if (is_first) shop.await(rig::id_of(once), [&](const auto&) { return !world.take().empty(); });
    if (!is_first) CHECK_THROWS_WITH(once.result(patience), Contains("OutcomeUnknown"));
  }
  CHECK(world.take().empty());
}

TEST_CASE("a workflow races, signals and cancels its calls, skips a signal that does not fit, and restarts") {
  ledger world;
  rig shop{[&](context& ctx, const std::string& kind) {
    if (kind != "first") return kind + " " + std::to_string(ctx.signal<int>("vote"));
    const std::string values = ctx.uuid() + std::to_string(ctx.random()) + hive::encode(ctx.now());
    ctx.step(
        "same in each replay", [](const std::string&) {}, values);
    const auto vote = ctx.start_signal<int>("vote");
    const auto loser = ctx.start(echo, {.name = "loser"});
    const auto winner = ctx.start(echo);
    winner.signal("say", "hello");
    std::string seen = std::to_string(ctx.first(vote, loser, ctx.start_sleep("nap", 1h), winner));
    loser.cancel();
    try {
      loser.result();
    } catch (const hive::call_withdrawn&) {
      seen += " withdrawn";
    }
    try {
      ctx.signal("never", 1ms);
    } catch (const hive::signal_timeout&) {
      seen += " timeout";
    }
    ctx.step("note", &ledger::add, std::ref(world), ctx.start(echo, {.detach = true}).id());
    const auto [text, size, amount] = ctx.all(winner, ctx.start(ship, {"four"}), ctx.start_signal<int>("amount"));
    ctx.start(ship, {amount == 0 ? "refused" : "unawaited"});
    ctx.restart(flow, {seen + " " + text + " " + std::to_string(size + amount)});
  }};
  const auto run = shop.app.submit(flow, {"first"});
  shop.asks(run, "amount");
  run.signal("vote", 9);
  run.signal("amount", "lots");
  run.signal("amount", 3);
  CHECK(run.result(patience) == "3 withdrawn timeout hello 7 9");
  const auto detached = shop.app.handle_of(echo, world.take().at(0));
  detached.signal("say", "still here");
  CHECK(detached.result(patience) == "still here");

  const auto forgetful = shop.app.submit(flow, {"first"});
  forgetful.signal("amount", 0);
  CHECK_THROWS_WITH(forgetful.result(patience), Contains("no courier"));
}

TEST_CASE("a journal call from a destructor, a step or another thread, or an endless loop, parks the run") {
  struct guard {
    ~guard() {
      ctx.step("refund", [] { return 1; });
    }
    context& ctx;
  };
  struct hideout {
    context& ctx;
  };
  rig shop{[](context& ctx, const std::string& kind) {
    hideout hidden{ctx};
    if (kind == "thread") std::thread{[&] { ctx.sleep("nap", 1ms); }}.join();  // sleep-allowed: a journal call
    if (kind == "step")
      ctx.step(
          "outer", [](hideout& from) { from.ctx.sleep("nap", 1ms); }, std::ref(hidden));  // sleep-allowed: the same
    if (kind == "cancel") ctx.with_undo([&](hive::undo& undo) { undo.add("refund", [] {}), swallow_cancels(ctx); });
    const guard refund{ctx};
    return ctx.signal<std::string>("go");
  }};
  CHECK_THAT(shop.parked(shop.app.submit(flow, {"thread"})), Contains("another thread"));
  CHECK_THAT(shop.parked(shop.app.submit(flow, {"step"})), Contains("a step cannot use the journal"));
  CHECK_THAT(shop.parked(shop.app.submit(flow, {"destructor"})), Contains("destructor"));
  const auto canceled = shop.app.submit(flow, {"cancel"});
  shop.asks(canceled, "go");
  canceled.cancel();
  CHECK_THAT(shop.parked(canceled), Contains("keeps swallowing the run's cancel"));
}

TEST_CASE("equal waits in one statement park the run") {
  rig shop{[](context& ctx, const std::string& kind) {
    if (kind == "signals") return two(ctx.signal<std::string>("to"), ctx.signal<std::string>("to"));
    if (kind == "sleeps") ctx.first(ctx.start_sleep("nap", 1h), ctx.start_sleep("nap", 2h));
    if (kind == "helper") return with_signal(ctx, ctx.signal<std::string>("to"));
    if (kind == "results" || kind == "all") {
      const auto from = ctx.start_signal<std::string>("to");
      const auto to = ctx.start_signal<std::string>("to");
      if (kind == "all") ctx.all(from, to);
      return two(from.result(), to.result());
    }
    return kind;
  }};
  const auto with_signals = [&](const char* kind) {
    auto run = shop.app.submit(flow, {kind});
    run.signal("to", "alice");
    run.signal("to", "bob");
    return run.result(patience);
  };
  CHECK(with_signals("helper") == "alice>bob");
  CHECK(with_signals("all") == "alice>bob");
  for (const char* kind : {"signals", "results", "sleeps"})
    CHECK_THROWS_WITH(with_signals(kind), Contains("workflow_test.cpp") && Contains("separate statements or names"));
}

TEST_CASE("a program with another order of evaluation parks only the runs that have repeated a call") {
  const auto code = [](context& ctx, const order& input) {
    if (input.kind == "accepted") ctx.accept_changed_arguments();
    const auto call = [&](int side) {
      if (input.kind == "signals") return ctx.signal<std::string>("to");
      if (input.kind == "children") return std::to_string(ctx.call(ship, {"box"}));
      if (input.kind == "distinct") return ctx.step("n", two, std::to_string(side), "");
      return ctx.uuid();
    };
    two(call(1), call(2));
    return ctx.signal<std::string>("go");
  };
  rig shop{[&](context& ctx, const std::string& kind) { return code(ctx, {kind}); }};
  const auto workflow = std::make_shared<const hive::detail::handler_body>(
      hive::detail::make_body<std::string, context, order>(std::make_shared<decltype(code)>(code)));
  for (const std::string kind : {"ids", "signals", "children", "accepted", "distinct"}) {
    CAPTURE(kind);
    const auto run = shop.app.submit(flow, {kind});
    for (const char* name : {"alice", "bob"}) run.signal("to", name);
    shop.asks(run, "go");
    // Replays the journal as if a program with the other order had written it.
    hive::v1::GetJournalRequest request;
    request.set_task_id(rig::id_of(run).value);
    hive::v1::TaskAssignment moved;
    *moved.mutable_journal() = shop.client.journal(request)->journal();
    moved.set_step_key_prefix(moved.journal().step_key_prefix());
    moved.mutable_spec()->set_payload(hive::encode(order{kind}));
    for (hive::v1::JournalEntry& entry : *moved.mutable_journal()->mutable_entries()) {
      if (entry.is_memo())
        entry.set_value(hive::encode(std::map<std::string, bool>{{"backwards", !hive::detail::evaluates_backwards()}}));
    }
    const hive::detail::findings found = hive::detail::dry_run(workflow, {moved}, patience);
    CHECK(found.messages.size() == (kind == "distinct" ? 0 : 1));
    for (const std::string& message : found.messages) CHECK_THAT(message, Contains("the compiler has changed"));
    CHECK((found.outcome == hive::rehearsed_run::verdict::bug) == (kind != "distinct" && kind != "accepted"));
    run.signal("go", kind);
    CHECK(run.result(patience) == kind);
  }
}

TEST_CASE("code that does not fit a run leaves no order of evaluation behind") {
  std::atomic<bool> is_changed = false;
  rig shop{[&](context& ctx, const std::string&) {
    const std::string id = ctx.uuid();
    const std::string other = is_changed ? ctx.uuid() : ctx.uuid("other");
    return two(id, other) + ctx.signal<std::string>("go");
  }};
  const auto run = shop.app.submit(flow, {""});
  shop.asks(run, "go");
  is_changed = true;
  run.signal("go", "");
  CHECK_THAT(shop.parked(run), Contains("has not asked for ctx.other"));
  CHECK_THAT(shop.journal(run), !Contains("ctx.compiler:order"));
}

TEST_CASE("a test's wait throws when its run is parked, and a huge message is cut") {
  ledger world;
  const std::string huge(std::size_t{5} << 20U, 'x');
  const bool skip_time = GENERATE(false, true);
  rig shop{[&](context& ctx, const std::string& kind) -> std::string {
             if (kind == "parent") return ctx.call(flow, {"early"});
             if (kind == "unsteady") return std::to_string(ctx.call(ship, {std::to_string(world.add("replay"))}));
             if (kind == "step") ctx.step("pay", quick, [] { throw std::runtime_error{"down"}; });
             if (kind == "child") ctx.call(ship, {"down"});
             if (kind == "huge failure") throw hive::failure{huge};
             throw std::logic_error{kind == "huge bug" ? huge : "a typo"};
           },
           skip_time};
  const std::map<std::string, std::string> causes{
      {"early", "a typo"}, {"parent", "a typo"}, {"step", "down"}, {"child", "down"}, {"unsteady", "other arguments"},
      {"huge bug", "xxx"}};
  for (const auto& [kind, cause] : causes) {
    CAPTURE(kind);
    const auto run = shop.app.submit(flow, {kind});
    CHECK_THROWS_WITH(run.result(patience), Contains("is parked") && Contains(cause));
    REQUIRE(shop.client.cancel_task_now(rig::id_of(run)));
  }
  CHECK_THROWS_AS(shop.app.run(flow, {"early"}, {.max_attempts = 1}), hive::failure);
  CHECK_THROWS_WITH(shop.app.run(flow, {"huge failure"}), Contains("): xxx"));
}

TEST_CASE("children whose records need several messages all get their own results") {
  rig shop{[](context& ctx, const std::string&) {
    std::vector<hive::pending_child<int>> children;
    while (children.size() < 401) children.push_back(ctx.start(ship, {std::string(children.size(), 'x')}));
    int expected = 0;
    for (const int size : ctx.all(children)) {
      if (size != expected++) throw hive::failure{"swapped"};
    }
    return std::to_string(expected);
  }};
  CHECK(shop.app.submit(flow, {}).result(patience) == "401");
}

TEST_CASE("a wait for very many children suspends, instead of looking at all of them after each poll") {
  struct idle_link final : hive::durable::attempt_link {
    std::vector<hive::v1::TaskResultItem> ask(std::vector<hive::v1::TaskReport> reports) override {
      return std::vector<hive::v1::TaskResultItem>(reports.size());
    }
    hive::result<hive::v1::GetJournalResponse> read(const hive::v1::GetJournalRequest& /*request*/) override {
      throw std::logic_error{"it polls"};
    }
    void log(std::string_view /*text*/) override {}
    void retire_thread() override {}
    [[nodiscard]] const hive::v1::TaskAssignment& assignment() const override {
      return hive::v1::TaskAssignment::default_instance();
    }
    [[nodiscard]] bool is_draining() const override { return false; }
    [[nodiscard]] bool is_full() const override { return false; }
    [[nodiscard]] bool is_over() const override { return false; }
    [[nodiscard]] std::stop_token stop_token() const override { return {}; }
    [[nodiscard]] std::optional<std::uint32_t> cancel_pending_at() const override { return std::nullopt; }
  };
  hive::durable::replayer journal{std::make_unique<idle_link>(), /*replays_always=*/false};
  journal.set_argument_order(/*is_backwards=*/false);
  hive::v1::JournalRecord record;
  record.mutable_call();
  std::vector<hive::durable::handle> children;
  while (children.size() <= 1'000) children.push_back(journal.start(hive::v1::JournalKey::KIND_CALL, "ship", record));
  CHECK_THROWS_AS(journal.first_failure(children), hive::durable::suspended);
}

TEST_CASE("a loop that swallows its suspension parks the run") {
  rig shop{[](context& ctx, const std::string&) {
    while (true) {
      try {
        return ctx.signal<std::string>("go");
      } catch (...) {  // NOLINT(bugprone-empty-catch): the mistake under test
      }
    }
  }};
  const auto spinning = shop.app.submit(flow, {});
  CHECK_THAT(shop.parked(spinning), Contains("catch (...)"));
  REQUIRE(shop.client.cancel_task_now(rig::id_of(spinning)));
}
