#include "actors/timers/purger.hpp"

#include <algorithm>
#include <utility>

#include "actors/context/storage_watch.hpp"
#include "actors/front/front_actor.hpp"
#include "core/queries/history.hpp"
#include "core/records/event_numbering.hpp"
#include "core/tables/keys.hpp"

namespace hive {
namespace {

using std::chrono::milliseconds;

/// So many stay, however old.
constexpr std::uint64_t events_min = 1'000;
/// Events that go between two looks at the size. Published events can be large.
constexpr std::uint64_t events_per_look = 1'000;
constexpr milliseconds look_interval{1'000};
/// While large plans are erased by timers.
constexpr milliseconds erasure_pause{20};
/// While nothing is left to purge, of one class or at all.
constexpr milliseconds futile_pause{10'000};
/// Tasks of a queue with a short retention can appear behind a search, so searches begin anew this often.
constexpr std::chrono::minutes search_lifetime{10};
/// Who purges all the time says so once; after such a pause it says so again.
constexpr std::chrono::minutes told_again_after{10};

/// A share is this fraction of the more valuable history.
constexpr std::uint64_t share_divisor = 8;
constexpr milliseconds census_lifetime{10'000};

/// By stage.
constexpr std::array purge_notices{
    "the oldest completed tasks are being purged before their retention period ends",
    "the oldest events are being purged before their retention period ends",
    "the oldest failed tasks are being purged before their retention period ends",
    "finished tasks with a unique or idempotency key are being purged, which frees their keys",
    "events are being purged although a webhook has not received them"};

}  // namespace

void purger_state::wake_after(milliseconds pause) { self->delayed_send(self, pause, caf::tick_atom::value); }

std::uint64_t purger_state::next_limit_bytes() {
  const config::node_config& settings = context->config;
  const std::uint64_t own = context->purge_above_bytes;
  const bool is_leader = leadership_of(*context).is_leader();
  if (own == 0) return is_leader ? settings.storage.keep_bytes_max : 0;
  const auto wanted = context->cluster ? context->quorum_thresholds.get() : purge_thresholds{.lasting_bytes = own};
  const time_point now = self->clock().now();
  if (!wanted || lasting_bytes.is_empty()) {
    // A new leader does not know how long a shortage has lasted, so it assumes that it has just begun.
    const std::uint64_t used = context->store->state_bytes();
    lasting_bytes.update(now, used > own + own / 16 ? UINT64_MAX : std::max(own, used));
    at_once_bytes.update(now, UINT64_MAX);
  }
  if (!wanted || !is_leader) return 0;
  // Only disk space comes and goes. The settings apply without delay.
  std::uint64_t by_settings = settings.storage.keep_bytes_max != 0 ? settings.storage.keep_bytes_max : UINT64_MAX;
  if (!context->cluster)
    by_settings = std::max(own, purge_threshold_bytes(settings, {.room_bytes = settings.storage.map_bytes_max}));
  return std::min({by_settings, lasting_bytes.update(now, wanted->lasting_bytes),
                   at_once_bytes.update(now, wanted->at_once_bytes)});
}

void purger_state::tell(const char* what) const {
  const std::uint64_t used = context->store->state_bytes();
  if (limit == context->config.storage.keep_bytes_max) {
    config::logger(name)->warn("the tables have reached storage.keep_bytes_max state_bytes={} keep_bytes_max={}: {}",
                               used, limit, what);
  } else {
    config::logger(name)->warn("the tables have reached storage.keep_percent_max state_bytes={} purge_bytes={}: {}",
                               used, limit, what);
  }
}

void purger_state::start_over() {
  current = stage::completed;
  parents.clear();
  events_end = 0;
  keeps_shares = true;
  wake_after(look_interval);
}

void purger_state::next_stage() {
  if (current == stage::with_live_key && std::exchange(keeps_shares, false)) {
    current = stage::delivered_events;
  } else {
    current = static_cast<stage>(static_cast<std::uint8_t>(current) + 1);
  }
  wake_after({});
}

void purger_state::measure() {
  if (const auto found = census.step(*context->store->read(), log_now_unix_ms(*context))) {
    history = *found;
    census_due_at = self->clock().now() + census_lifetime;
  }
  wake_after({});
}

std::uint64_t purger_state::failed_share_bytes() const {
  return keeps_shares ? history.of(core::history_class::with_live_key).bytes / share_divisor : 0;
}

std::uint64_t purger_state::events_share() const {
  if (!keeps_shares || history.event_count == 0) return 0;
  const std::uint64_t later_bytes =
      history.of(core::history_class::failed).bytes + history.of(core::history_class::with_live_key).bytes;
  return later_bytes / share_divisor / (history.events.bytes / history.event_count + 1);
}

void purger_state::purge_failed(std::uint64_t excess_bytes) {
  const std::uint64_t share = failed_share_bytes();
  if (share == 0) return purge_tasks(core::history_class::failed, excess_bytes);
  const std::uint64_t bytes = history.of(core::history_class::failed).bytes;
  if (bytes <= share) return next_stage();
  purge_tasks(core::history_class::failed, std::min(excess_bytes, bytes - share));
}

void purger_state::on_wake() {
  try {
    look();
  } catch (...) {
    searches = {};
    census = {};
    census_due_at = self->clock().now() + census_lifetime;  // purging must go on even if every census fails
    start_over();                                           // nobody else wakes it
    throw;
  }
}

void purger_state::look() {
  limit = next_limit_bytes();
  const bool is_on = limit != 0;
  if (is_on && is_erasing()) return wake_after(erasure_pause);
  parents.clear();
  const std::uint64_t used = is_on ? context->store->state_bytes() : 0;
  if (used <= limit) {
    futile_looks = 0;
    return start_over();
  }
  if (self->clock().now() >= census_due_at) return measure();
  const std::uint64_t first_event = core::events_since(*context->store->read(), 0).first;
  if (first_event < events_end) return purge_events(events_end);
  if (self->clock().now() >= searches_reset_at) {
    searches = {};
    searches_reset_at = self->clock().now() + search_lifetime;
  }
  switch (current) {
    case stage::completed:
      return purge_tasks(core::history_class::completed, used - limit);
    case stage::failed:
      return purge_failed(used - limit);
    case stage::with_live_key:
      return purge_tasks(core::history_class::with_live_key, used - limit);
    case stage::delivered_events:
    case stage::all_events: {
      const auto end = purgeable_events_end(*context->store->read(), log_now_unix_ms(*context) - kept_min.count());
      return end > first_event ? purge_events(std::min(end, first_event + events_per_look)) : next_stage();
    }
    case stage::exhausted:
      return on_nothing_left();
  }
}

bool purger_state::is_erasing() const {
  if (parents.empty()) return false;
  const auto tables = context->store->read();
  const auto is_there = [&](std::uint64_t parent) { return core::is_being_erased(*tables, parent); };
  return std::any_of(parents.begin(), parents.end(), is_there);
}

std::uint64_t purger_state::purgeable_events_end(const core::table_reader& tables, std::int64_t unix_ms) const {
  const core::event_span kept = core::events_since(tables, unix_ms);
  const std::uint64_t newest = std::max(events_min, events_share());
  const std::uint64_t end = std::min(kept.first, core::event_numbering{tables}.before(kept.end, newest));
  return current == stage::all_events ? end : std::min(end, core::first_undelivered_event(tables));
}

void purger_state::purge_events(std::uint64_t before_seq) {
  auto request = std::make_shared<ledger_request>();
  request->commands.emplace_back().mutable_purge_events()->set_before_seq(before_seq);
  submit(std::move(request));
}

void purger_state::purge_tasks(core::history_class wanted, std::uint64_t excess_bytes) {
  search& own = searches[static_cast<std::size_t>(wanted)];
  if (self->clock().now() < own.rests_until) return next_stage();
  const auto tables = context->store->read();
  const std::int64_t before = log_now_unix_ms(*context) - kept_min.count();
  const std::int64_t retention_ms = context->limits.retention_ms;
  if (own.began_before_unix_ms == 0) own.began_before_unix_ms = before;
  const bool spares_failed = wanted == core::history_class::with_live_key && failed_share_bytes() != 0;
  auto found = core::find_ended_tasks(*tables, own.after, {before, retention_ms, excess_bytes, wanted, spares_failed});
  const bool is_pass_over = found.looked_to.empty();
  own.after = std::move(found.looked_to);
  if (is_pass_over) {
    // The next pass begins at the tasks that were too young for this one.
    own.after = core::key{}.time(std::exchange(own.began_before_unix_ms, 0) + retention_ms).view();
  }
  if (found.ids.empty()) {
    if (!is_pass_over) return wake_after({});
    own.rests_until = self->clock().now() + futile_pause;
    return next_stage();
  }
  parents = std::move(found.parents);
  history.of(wanted).bytes -= std::min(history.of(wanted).bytes, found.bytes);
  events_end = purgeable_events_end(*tables, found.ended_unix_ms);  // events go with the tasks that they tell of
  auto request = std::make_shared<ledger_request>();
  for (const std::uint64_t id : found.ids) request->commands.emplace_back().mutable_purge_task()->set_task_id(id);
  submit(std::move(request));
}

void purger_state::submit(ledger_request_ptr request) {
  const time_point now = self->clock().now();
  const auto index = static_cast<std::size_t>(current);
  const auto last = std::exchange(purged_at.at(index), now);
  if (!last || now - *last > told_again_after) tell(purge_notices.at(index));
  const bool are_tasks = request->commands.front().has_purge_task();
  when_answered(
      self, self->request(writer, caf::infinite, std::move(request)),
      [this, are_tasks](ledger_reply_ptr& reply) { on_purged(*reply, are_tasks); },
      [this](caf::error&) {  // another node leads, or the writer says why
        searches = {};
        start_over();
      });
}

void purger_state::on_purged(const ledger_reply& reply, bool are_tasks) {
  const auto count = std::count_if(reply.outcomes.begin(), reply.outcomes.end(),
                                   [](const v1::Outcome& outcome) { return is_ok(outcome.status()); });
  if (are_tasks && context->probe != nullptr) context->probe->purged_for_room(static_cast<std::uint32_t>(count));
  if (!are_tasks && reply.outcomes.front().count() == 0) events_end = 0;  // retention was faster
  // The shares have shrunk with these tasks.
  if (are_tasks) current = std::min(current, stage::delivered_events);
  if (static_cast<std::size_t>(count) == reply.outcomes.size()) return wake_after({});
  // One that was refused may have been retried meanwhile, and would be waited for in vain.
  searches = {};
  start_over();
}

void purger_state::on_nothing_left() {
  // The first time, a search may have been resting, or may have missed tasks behind it.
  if (++futile_looks == 2) tell("nothing is left to purge: waiting, running and just-finished tasks exceed the limit");
  searches = {};
  current = stage::completed;
  keeps_shares = true;
  wake_after(futile_looks == 1 ? look_interval : futile_pause);
}

purger_actor::behavior_type purger(purger_actor::stateful_pointer<purger_state> self, service_context_ptr context,
                                   ledger_actor writer) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.writer = std::move(writer);
  state.wake_after(look_interval);
  return {guarded(self, [&state](caf::tick_atom) { state.on_wake(); })};
}

}  // namespace hive
