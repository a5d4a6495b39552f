#include "actors/timers/purger.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "actors/front/front_actor.hpp"
#include "core/queries/history.hpp"

namespace hive {
namespace {

using std::chrono::milliseconds;

/// So many stay, however old.
constexpr std::uint64_t events_min = 1'000;
constexpr std::uint32_t purge_tick_limit = 1'000;
constexpr milliseconds look_interval{1'000};
/// While events and large plans are erased by timers.
constexpr milliseconds erasure_pause{20};
/// Where the rules are of an older level, events go with the next sweep only.
constexpr milliseconds events_patience{2'000};
/// While nothing is left to purge.
constexpr milliseconds futile_pause{10'000};
/// Who purges all the time says so once; after such a pause it says so again.
constexpr std::chrono::minutes told_again_after{10};

}  // namespace

void purger_state::wake_after(milliseconds pause) { self->delayed_send(self, pause, caf::tick_atom::value); }

void purger_state::tell(const char* what, std::uint64_t used_bytes) const {
  config::logger(name)->warn("the tables have reached storage.keep_bytes_max state_bytes={} keep_bytes_max={}: {}",
                             used_bytes, context->config.storage.keep_bytes_max, what);
}

void purger_state::start_over() {
  looked_to.clear();
  parents.clear();
  events_from = 0;
  wake_after(look_interval);
}

void purger_state::on_wake() {
  try {
    look();
  } catch (...) {
    start_over();  // nobody else wakes it
    throw;
  }
}

void purger_state::look() {
  const bool is_leader = leadership_of(*context).is_leader();
  if (is_leader && is_erasing()) return wake_after(erasure_pause);
  parents.clear();
  events_from = 0;
  const std::uint64_t used = is_leader ? context->store->state_bytes() : 0;
  if (used > context->config.storage.keep_bytes_max) return purge_next(used);
  context->events_kept_max = std::numeric_limits<std::uint64_t>::max();
  futile_looks = 0;
  start_over();
}

bool purger_state::is_erasing() const {
  if (parents.empty() && events_from == 0) return false;
  const auto tables = context->store->read();
  const auto is_there = [&](std::uint64_t parent) { return core::is_being_erased(*tables, parent); };
  if (std::any_of(parents.begin(), parents.end(), is_there)) return true;
  return core::events_since(*tables, 0).first < events_from && steady::now() < events_wait_until;
}

void purger_state::limit_events(const core::table_reader& tables, std::int64_t from_unix_ms) {
  const core::event_span kept = core::events_since(tables, from_unix_ms);
  const std::uint64_t count = std::max(events_min, kept.count());
  context->events_kept_max = count;
  events_from = kept.end - std::min(kept.end, count);
  events_wait_until = steady::now() + events_patience;
}

void purger_state::purge_next(std::uint64_t used_bytes) {
  const auto tables = context->store->read();
  const std::int64_t before = log_now_unix_ms(*context) - kept_min.count();
  auto found = core::find_ended_tasks(
      *tables, looked_to, {before, context->limits.retention_ms, used_bytes - context->config.storage.keep_bytes_max});
  looked_to = std::move(found.looked_to);
  parents = std::move(found.parents);
  const bool is_nothing_left = found.ids.empty();
  if (is_nothing_left && !looked_to.empty()) return wake_after({});
  // Events go with the tasks that they tell of, and further ones only when no task is left.
  limit_events(*tables, is_nothing_left ? before : found.ended_unix_ms);
  auto request = std::make_shared<ledger_request>();
  for (const std::uint64_t id : found.ids) request->commands.emplace_back().mutable_purge_task()->set_task_id(id);
  if (is_nothing_left) {
    request->commands.emplace_back().mutable_tick()->set_limit(purge_tick_limit);  // with it goes the limit of events
  } else {
    const auto last = std::exchange(purged_at, steady::now());
    if (!last || *purged_at - *last > told_again_after)
      tell("the oldest finished tasks are being purged before their retention period ends", used_bytes);
  }
  when_answered(
      self, self->request(writer, caf::infinite, std::move(request)),
      [this, is_nothing_left](ledger_reply_ptr& reply) { is_nothing_left ? on_nothing_left() : on_purged(*reply); },
      [this](caf::error&) { start_over(); });  // another node leads, or the writer says why
}

void purger_state::on_purged(const ledger_reply& reply) {
  const auto count = std::count_if(reply.outcomes.begin(), reply.outcomes.end(),
                                   [](const v1::Outcome& outcome) { return is_ok(outcome.status()); });
  if (context->probe != nullptr) context->probe->purged_for_room(static_cast<std::uint32_t>(count));
  // One that was refused may have been retried meanwhile, and would be waited for in vain.
  if (static_cast<std::size_t>(count) < reply.outcomes.size()) return start_over();
  wake_after({});
}

void purger_state::on_nothing_left() {
  // At the first time there were events left.
  if (++futile_looks == 2)
    tell("nothing is left to purge: waiting, running and just-finished tasks exceed the limit",
         context->store->state_bytes());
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
