#include "tests/integration/support/durable_handlers.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <mutex>
#include <vector>

#include "client/hive.hpp"
#include "client/session/app_attempt.hpp"

namespace hive::test {
namespace {

using namespace std::chrono_literals;
using json_values = std::vector<raw_json>;

constexpr hive::task<int(int)> noop{"noop"};
constexpr workflow<json_values(std::string)> journaled{"journaled"};
constexpr workflow<void(std::string)> undoing{"undoing"};
constexpr workflow<void(std::string)> unhandled{"unhandled"};
constexpr workflow<json_values(std::string)> restarting{"restarting"};

/// Steps get this as a service. They then have no arguments, as in the other languages and in the recorded releases.
struct step_record {
  void note(const std::string& what, const std::string& step, std::int64_t value) const {
    const auto [task, attempt] = running_attempt::here();
    std::ofstream{file, std::ios::app} << what + " " + task + " " + std::to_string(attempt) + " " + step + " " +
                                              std::to_string(value) + "\n";
  }

  std::string file;
};

template <class... Value>
json_values list_of(const Value&... values) {
  return {raw_json{encode(values)}...};
}

/// Each run of the step has another value, so the record shows which run the workflow got.
void recorded_step(context& ctx, const step_record& record, const std::string& name) {
  const auto body = [](const step_record& to, const std::string& step) {
    const std::int64_t made = std::chrono::steady_clock::now().time_since_epoch() / 1us;
    to.note("ran", step, made);
    return made;
  };
  record.note("got", name, ctx.step(name, body, std::ref(record), std::ref(name)));
}

void decline(context& ctx) {
  ctx.step("decline", {.max_attempts = 2, .backoff = 5ms}, [] { throw retry_later{"no funds", {}}; });
}

json_values run_journaled(context& ctx, const std::string& file) {
  if (std::getenv("ACCEPT_CHANGES") != nullptr) ctx.accept_changed_arguments();  // to continue another language's run
  const step_record record{file};
  recorded_step(ctx, record, "reserve");
  ctx.sleep("cool", 10ms);  // sleep-allowed: an entry of the journal
  const std::vector<int> children = ctx.all(std::vector{ctx.start(noop, 1), ctx.start(noop, 2)});
  recorded_step(ctx, record, "charge");
  const auto go = ctx.signal<raw_json>("go");
  const std::size_t winner = ctx.first(std::vector{ctx.start_signal("never"), ctx.start_sleep("race", 10ms)});
  bool is_late = false;
  try {
    ctx.signal("late", 10ms);
  } catch (const signal_timeout&) {
    is_late = true;
  }
  const bool is_timed_out = ctx.approval("release", {.prompt = "Release?", .timeout = 10ms}).is_timed_out;
  std::string declined;
  try {
    decline(ctx);
  } catch (const step_failed& failed) {
    declined = failed.entry();
  }
  const bool is_new = ctx.changed("v2");
  recorded_step(ctx, record, "ship");
  return list_of(children[0], children[1], go, winner, is_late, is_timed_out, declined, is_new);
}

void run_undoing(context& ctx, const std::string& file) {
  const step_record record{file};
  const auto hang = [](const step_record& to) {
    to.note("ran", "hang", 0);
    std::mutex mutex;
    std::unique_lock lock{mutex};
    std::condition_variable_any{}.wait(lock, step_stop_token(), [] { return false; });
  };
  recorded_step(ctx, record, "reserve");
  try {
    ctx.step("hang", hang, std::ref(record));
  } catch (const run_canceled&) {
    ctx.shield([&] {
      ctx.sleep("settle", 10ms);  // sleep-allowed: an entry of the journal
      recorded_step(ctx, record, "release");
    });
    throw;
  }
}

json_values run_restarting(context& ctx, const std::string& file) {
  const int first = ctx.signal<int>("n");
  if (first == 1) ctx.restart(restarting, file);
  const approval_answer answer = ctx.approval("release");
  return list_of(first, ctx.signal<int>("n"), raw_json{answer.data}, answer.message, answer.is_approved);
}

}  // namespace

running_attempt running_attempt::here() {
  const job running{std::make_shared<const app_attempt>(handler_scope::current_attempt())};
  return {running.id(), running.attempt()};
}

void add_durable_handlers(app& to) {
  add_durable_api_handlers(to);
  to.on(journaled, run_journaled);
  to.on(undoing, run_undoing);
  to.on(restarting, run_restarting);
  to.on(unhandled, [](context& ctx, const std::string& /*file*/) { decline(ctx); });
}

}  // namespace hive::test
