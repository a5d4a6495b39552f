#include "actors/timers/timekeeper.hpp"

#include <algorithm>
#include <chrono>

#include "actors/front/front_actor.hpp"
#include "core/queries/journal_queries.hpp"

namespace hive {
namespace {

constexpr std::uint32_t tick_limit = 1000;
constexpr std::chrono::milliseconds sleep_max{10'000};
/// After a tick that failed (full disk): not at once again.
constexpr std::int64_t failure_pause_ms = 500;
/// With testing.skip_time: how often the node looks whether it is idle.
constexpr std::chrono::milliseconds skip_pause{10};

/// With testing.skip_time, moves the log's time to the end of the next wait if no task can run. Returns by how much.
std::int64_t skip_idle_time(const service_context& context) {
  const auto end = core::find_idle_wait_end(*context.store->read());
  const std::int64_t skipped_ms = end ? *end - log_now_unix_ms(context) : 0;
  if (skipped_ms <= 0) return 0;
  context.time->observe(*end, read_clocks(context));
  return skipped_ms;
}

bool skips_time(const service_context& context) { return context.config.testing.skip_time && !context.cluster; }

}  // namespace

void timekeeper_state::on_due(timer_due due) {
  due_unix_ms = due.unix_ms;
  arrange();
}

void timekeeper_state::on_wake() {
  if (wakes_at && self->clock().now() < *wakes_at) return;  // of before a sooner one was asked for
  wakes_at.reset();
  if (skips_time(*context) && !is_proposing && due_unix_ms > log_now_unix_ms(*context)) {
    if (const std::int64_t skipped_ms = skip_idle_time(*context); skipped_ms > 0) return propose(skipped_ms);
  }
  arrange();
}

void timekeeper_state::arrange() {
  const std::int64_t log_now = log_now_unix_ms(*context);
  const auto now = self->clock().now();
  caf::timespan wait = sleep_max;
  if (due_unix_ms >= 0 && !is_proposing) {
    const bool is_clock_behind = context->time->clock_ahead_ms(read_clocks(*context)) < -core::log_clock::far_ms;
    if (due_unix_ms <= log_now || (is_clock_behind && now - last_tick >= sleep_max)) return propose();
    if (due_unix_ms - log_now < sleep_max.count()) wait = std::chrono::milliseconds(due_unix_ms - log_now);
  }
  if (skips_time(*context)) wait = std::min<caf::timespan>(wait, skip_pause);
  if (wakes_at && *wakes_at <= now + wait) return;  // an earlier message will look again
  wakes_at = now + wait;
  self->delayed_send(self, wait, caf::tick_atom::value);
}

void timekeeper_state::propose(std::int64_t skipped_ms) {
  auto request = std::make_shared<ledger_request>();
  // As a gap, skipped time does not count towards the retention of what has finished.
  if (skipped_ms > 0) request->commands.emplace_back().mutable_note_gap()->set_gap_ms(skipped_ms);
  request->commands.emplace_back().mutable_tick()->set_limit(tick_limit);
  when_answered(
      self, self->request(writer, caf::infinite, std::move(request)),
      [this](ledger_reply_ptr& reply) {
        is_proposing = false;
        const v1::Outcome outcome = reply->outcomes.empty() ? v1::Outcome{} : reply->outcomes.back();
        if (outcome.count() >= tick_limit) {
          propose();
          return;
        }
        // Nothing popped although it was due: never spin on it.
        const std::int64_t log_now = log_now_unix_ms(*context);
        if (outcome.count() == 0 && due_unix_ms >= 0 && due_unix_ms <= log_now)
          due_unix_ms = log_now + failure_pause_ms;
        arrange();
      },
      [this](caf::error& failure) {
        is_proposing = false;
        if (due_unix_ms < 0) return arrange();  // another node leads by now
        if (const std::string why = to_string(to_error(failure));
            failure_line.allows(why, std::chrono::steady_clock::now()))
          config::logger(name)->warn("timers could not fire: {}", why);
        due_unix_ms = std::max(due_unix_ms, log_now_unix_ms(*context) + failure_pause_ms);
        arrange();
      });
  is_proposing = true;
  last_tick = self->clock().now();
}

timekeeper_actor::behavior_type timekeeper(timekeeper_actor::stateful_pointer<timekeeper_state> self,
                                           service_context_ptr context, ledger_actor writer) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.writer = std::move(writer);
  state.arrange();
  return {
      guarded(self, [&state](timer_due due) { state.on_due(due); }),
      guarded(self, [&state](caf::tick_atom) { state.on_wake(); }),
  };
}

}  // namespace hive
