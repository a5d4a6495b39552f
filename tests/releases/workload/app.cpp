// The C++ functions of the recorded workloads, in an app. Usage: hive_workload_app WORKER_NAME.
//
// The runs of the releases up to 1.4.0 began on a hive::worker, in their hive_test_worker. Recorded journals replay
// against this code, so do not change its calls. The payload names the file in which a function notes its steps.
#include <chrono>
#include <cstdint>
#include <fstream>
#include <string>
#include <tuple>

#include "client/hive.hpp"

namespace {

using namespace std::chrono_literals;

constexpr hive::task<int(int)> noop{"noop"};
constexpr hive::workflow<std::tuple<int, int, std::string, std::size_t, bool, bool, std::string, bool>(std::string)>
    journaled{"journaled"};
constexpr hive::workflow<std::tuple<int, int, hive::raw_json, std::string, bool>(std::string)> restarting{"restarting"};

struct step_record {
  std::string file;
  std::string task;

  void note(const std::string& what, const std::string& step, const std::string& value) const {
    std::ofstream{file, std::ios::app} << what + " " + task + " 0 " + step + " " + value + "\n";
  }
};

/// The name is passed as a service, because the recorded steps have no arguments.
void recorded_step(hive::context& ctx, const step_record& record, const std::string& name) {
  const auto body = [](const step_record& to, const std::string& step) {
    to.note("ran", step, hive::step_key());
    return std::int64_t{std::chrono::steady_clock::now().time_since_epoch() / 1us};
  };
  record.note("got", name, std::to_string(ctx.step(name, body, std::ref(record), std::ref(name))));
}

bool is_signal_late(hive::context& ctx) {
  try {
    ctx.signal("late", 10ms);
    return false;
  } catch (const hive::signal_timeout&) {
    return true;
  }
}

std::string declined_step(hive::context& ctx) {
  try {
    ctx.step("decline", {.max_attempts = 2, .backoff = 5ms}, [] { throw std::runtime_error{"no funds"}; });
    return {};
  } catch (const hive::step_failed& failure) {
    return failure.entry();
  }
}

decltype(journaled)::output run_journaled(hive::context& ctx, const std::string& file) {
  const step_record record{file, ctx.id()};
  recorded_step(ctx, record, "reserve");
  ctx.sleep("cool", 10ms);  // sleep-allowed: an entry of the journal
  const auto first_child = ctx.start(noop, 1);
  const auto second_child = ctx.start(noop, 2);
  const auto [first, second] = ctx.all(first_child, second_child);
  recorded_step(ctx, record, "charge");
  const auto go = ctx.signal<std::string>("go");
  const auto never = ctx.start_signal("never");
  const std::size_t winner = ctx.first(never, ctx.start_sleep("race", 10ms));
  const bool is_late = is_signal_late(ctx);
  const bool is_timed_out = ctx.approval("release", {.prompt = "Release?", .timeout = 10ms}).is_timed_out;
  const std::string declined = declined_step(ctx);
  const bool is_new = ctx.changed("v2");
  recorded_step(ctx, record, "ship");
  return {first, second, go, winner, is_late, is_timed_out, declined, is_new};
}

decltype(restarting)::output run_restarting(hive::context& ctx, const std::string& file) {
  const int first = ctx.signal<int>("n");
  if (first == 1) ctx.restart(restarting, file);
  const hive::approval_answer answer = ctx.approval("release");
  return {first, ctx.signal<int>("n"), hive::raw_json{answer.data}, answer.message, answer.is_approved};
}

}  // namespace

int main(int argc, char** argv) {
  hive::app app{"cpp", {.worker_name = argc > 1 ? argv[1] : "", .slots = 4}};
  app.on(noop, [](int number) { return number; });
  app.on(journaled, run_journaled);
  app.on(restarting, run_restarting);
  return app.work();
}
