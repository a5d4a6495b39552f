#include "actors/writer/sole_writer.hpp"

#include <algorithm>

#include "actors/writer/writer_actor.hpp"

namespace hive {
namespace {

/// Between two tries to hand out tasks while the store fails.
constexpr std::chrono::milliseconds failure_pause{500};
/// A larger request may fail on a full disk that still takes reports and purges.
constexpr std::uint64_t small_write_bytes_max = 64ULL << 10;

}  // namespace

void sole_writer_state::on_flush() {
  requests->note_woken();
  if (requests->has_work()) requests->run_cycle();
}

void sole_writer_state::release() {
  context->is_write_failing = false;
  if (requests->has_work()) requests->request_cycle();
}

void sole_writer_state::fail(const error& why, std::vector<pending_write>&& writes) {
  if (context->probe != nullptr) context->probe->batch_failed(why.code);
  if (why.code == errc::resource_exhausted && !is_second_try) {
    is_second_try = true;
    const bool is_full = context->store->is_nearly_full();
    requests->try_again(std::move(writes), is_full ? context->store->why_full() : why.message);
    is_second_try = false;
    return;
  }
  if (std::ranges::all_of(writes, [](const pending_write& one) { return one.bytes <= small_write_bytes_max; }))
    context->is_write_failing = true;
  // A disk that is full stays so for a while, and everybody tries again.
  if (failure_line.allows(to_string(why), std::chrono::steady_clock::now()))
    config::logger(name)->error("a batch could not be written requests={}: {}", writes.size(), to_string(why));
  // Damage is no fault of a request, which can succeed once the node is repaired.
  const error told = context->store->damage() ? error{errc::unavailable, why.message, {}} : why;
  writer::refuse(std::move(writes), told);
  if (context->store->damage()) requests->refuse_pending(told);  // no cycle gets far enough to take them
  if (requests->has_pending()) return requests->request_cycle();
  // What was left over is tried once in a while, not in a hot loop. Requests that come meanwhile do not wait for it,
  // and add no timer of their own.
  const auto now = self->clock().now();
  if (!requests->has_work() || now < retry_due) return;
  retry_due = now + failure_pause;
  self->delayed_send(self, failure_pause, flush_batch{});
}

ledger_actor::behavior_type sole_writer(ledger_actor::stateful_pointer<sole_writer_state> self,
                                        service_context_ptr context, std::shared_ptr<entry_machine> machine) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.requests.emplace(sole_writer_state::name, state.context, std::move(machine), state, wake_ups_of(self));
  state.requests->lead(entry_maker::commitment::with_cycle);
  return {
      on_ledger_request(self),
      guarded(self, [&state](flush_batch) { state.on_flush(); }),
      on_flush_effects(self),
      on_session_closed(self),
      guarded(self,
              [&state](const ledger_sinks_ptr& sinks) {
                state.requests->sender().open(sinks);
                const state_summary& applied = state.requests->machine().state();
                state.requests->sender().tell_due(applied.next_due_unix_ms, applied.next_schedule_unix_ms);
              }),
  };
}

}  // namespace hive
