#include "actors/timers/scheduler.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "actors/context/firing_weight.hpp"
#include "actors/front/front_actor.hpp"
#include "core/cron/firings.hpp"
#include "core/queries/restore_hold.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"

namespace hive {
namespace {

constexpr std::size_t reviewed_max = 1'000;
constexpr std::chrono::milliseconds scheduler_sleep_max{10'000};
/// After a request of which nothing came (full disk): not at once again.
constexpr std::chrono::milliseconds failure_pause{1'000};

std::vector<std::uint64_t> find_due(const core::table_reader& tables, std::int64_t now_unix_ms) {
  std::vector<std::uint64_t> due;
  tables.scan(core::table::schedule_due, {}, [&](std::string_view at, std::string_view) {
    if (core::read_u64(at, 0) > static_cast<std::uint64_t>(now_unix_ms)) return false;
    due.push_back(core::read_u64(at, 8));
    return due.size() < request_weight_max;
  });
  return due;
}

/// Nothing for one that this node cannot read a calendar from: it has no such time zone.
std::optional<cron::calendar> calendar_of(const v1::Schedule& schedule) {
  auto times = cron::calendar::make(schedule.spec());
  if (times) return *std::move(times);
  config::logger(scheduler_state::name)
      ->warn("a schedule cannot fire on this node schedule=\"{}\": {}", schedule.spec().name(),
             to_string(times.failure()));
  return std::nullopt;
}

/// Its next time with the time zone data of this node, if that is another one than stands there.
std::optional<v1::FireSchedule> moved_time(const v1::Schedule& schedule, std::int64_t now_unix_ms) {
  const std::int64_t known = schedule.status().next_fire_unix_ms();
  if (known <= now_unix_ms || schedule.spec().time_zone().empty()) return std::nullopt;
  const auto times = calendar_of(schedule);
  const auto next = times ? times->next(now_unix_ms) : std::nullopt;
  if (!next || *next == known) return std::nullopt;
  v1::FireSchedule moved;
  moved.set_schedule_id(schedule.id());
  moved.set_due_unix_ms(known);
  moved.set_next_fire_unix_ms(*next);
  moved.set_next_start_unix_ms(cron::start_of(schedule.spec(), *times, *next));
  return moved;
}

}  // namespace

void scheduler_state::on_due(schedule_due due) {
  const bool begins = due_unix_ms < 0 && due.unix_ms >= 0;
  due_unix_ms = due.unix_ms;
  if (begins) reviewed = 0;
  arrange();
}

void scheduler_state::on_wake() {
  if (wakes_at && self->clock().now() < *wakes_at) return;  // of before a sooner one was asked for
  wakes_at.reset();
  arrange();
}

void scheduler_state::arrange() {
  if (due_unix_ms < 0 || is_proposing) return;
  const auto now = self->clock().now();
  caf::timespan wait = scheduler_sleep_max;
  if (pauses_to && now < *pauses_to) {
    wait = *pauses_to - now;
  } else {
    pauses_to.reset();
    const std::int64_t ahead = due_unix_ms - log_now_unix_ms(*context);
    if (ahead <= 0) return fire_due();
    if (reviewed) return review();
    if (ahead < scheduler_sleep_max.count()) wait = std::chrono::milliseconds(ahead);
  }
  if (wakes_at && *wakes_at <= now + wait) return;  // an earlier message will look again
  wakes_at = now + wait;
  self->delayed_send(self, wait, caf::tick_atom::value);
}

void scheduler_state::fire_due() {
  const auto tables = context->store->read();
  const std::int64_t now_unix_ms = log_now_unix_ms(*context);
  auto request = std::make_shared<ledger_request>();
  if (core::is_paused_by_restore(*tables)) return propose(std::move(request));  // looks again after a pause
  std::size_t weight = 0;
  for (const std::uint64_t id : find_due(*tables, now_unix_ms)) {
    const auto schedule = core::views::read_record<v1::Schedule>(*tables, core::table::schedule, core::key{}.u64(id));
    const auto times = schedule ? calendar_of(*schedule) : std::nullopt;
    if (!times) continue;
    const std::size_t each = firing_weight(*tables, *schedule);
    for (auto& firing : cron::due_firings(*schedule, *times, now_unix_ms)) {
      request->commands.emplace_back().mutable_fire_schedule()->Swap(&firing);
      weight += each;
      if (weight >= request_weight_max) return propose(std::move(request));
    }
  }
  propose(std::move(request));
}

void scheduler_state::review() {
  const auto tables = context->store->read();
  const std::int64_t now_unix_ms = log_now_unix_ms(*context);
  auto request = std::make_shared<ledger_request>();
  std::size_t count = 0;
  tables->scan(core::table::schedule, core::key{}.u64(*reviewed + 1), [&](std::string_view at, std::string_view value) {
    reviewed = core::read_u64(at, 0);
    v1::Schedule schedule;
    if (!schedule.ParseFromArray(value.data(), static_cast<int>(value.size()))) return true;  // the check tells of it
    if (auto moved = moved_time(schedule, now_unix_ms))
      request->commands.emplace_back().mutable_fire_schedule()->Swap(&*moved);
    return ++count < reviewed_max;
  });
  if (count < reviewed_max) reviewed.reset();
  if (!request->commands.empty()) return propose(std::move(request));
  wakes_at = self->clock().now();  // otherwise on_wake() takes this message for a stale one
  self->send(self, caf::tick_atom::value);
}

void scheduler_state::propose(ledger_request_ptr request) {
  const auto pause = [this] { pauses_to = self->clock().now() + failure_pause; };
  if (request->commands.empty()) {
    pause();
    return arrange();
  }
  is_proposing = true;
  when_answered(
      self, self->request(writer, caf::infinite, std::move(request)),
      [this, pause](ledger_reply_ptr& reply) {
        is_proposing = false;
        const auto& outcomes = reply->outcomes;
        const bool is_any_done = std::any_of(outcomes.begin(), outcomes.end(),
                                             [](const v1::Outcome& outcome) { return is_ok(outcome.status()); });
        if (!is_any_done) pause();
        arrange();
      },
      [this, pause](caf::error& failure) {
        is_proposing = false;
        if (due_unix_ms < 0) return;  // another node leads by now
        config::logger(name)->warn("schedules could not fire: {}", to_string(to_error(failure)));
        pause();
        arrange();
      });
}

scheduler_actor::behavior_type scheduler(scheduler_actor::stateful_pointer<scheduler_state> self,
                                         service_context_ptr context, ledger_actor writer) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.writer = std::move(writer);
  return {
      guarded(self, [&state](schedule_due due) { state.on_due(due); }),
      guarded(self, [&state](caf::tick_atom) { state.on_wake(); }),
  };
}

}  // namespace hive
