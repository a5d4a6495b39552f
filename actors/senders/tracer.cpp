#include "actors/senders/tracer.hpp"

#include <algorithm>
#include <utility>

#include "actors/front/front_actor.hpp"
#include "actors/senders/task_spans.hpp"
#include "core/queries/history.hpp"
#include "core/queries/queries.hpp"
#include "core/records/event_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive {
namespace {

/// More events would make more spans than can wait for the collector.
constexpr std::uint64_t caught_up_events_max = 100'000;

bool has_ended(const v1::Event& event) {
  if (!event.has_task() || event.task().is_published()) return false;
  const std::string& name = event.task().name();
  return name == "task.completed" || name == "task.failed" || name == "task.canceled" || name == "task.skipped";
}

}  // namespace

void tracer_state::export_ended(const core::table_reader& tables, const v1::Event& event) const {
  if (!has_ended(event)) return;
  const auto task = core::get_task(tables, task_id{event.task().task_id()}, false, false);
  // It was purged, or has been retried since and will be exported when that run ends.
  if (!task || task->status().finished_unix_ms() != event.time_unix_ms()) return;
  const std::uint64_t parent_id = task->array_task_id() != 0 ? task->array_task_id() : task->status().plan_id();
  const auto parent = parent_id == 0 ? std::nullopt : core::views::read_status(tables, parent_id);
  context->poster->add_spans(spans_of(*task, parent ? parent->rerun().count() : 0));
}

void tracer_state::catch_up(std::uint64_t end_seq) {
  if (next_seq >= end_seq || !context->poster || !leadership_of(*context).is_leader()) return;
  const auto tables = context->store->read();
  const std::uint64_t first = std::max(next_seq, end_seq - std::min(end_seq, caught_up_events_max));
  core::scan_events(*tables, first, [&](const v1::Event& event) {
    if (event.seq() >= end_seq) return false;
    export_ended(*tables, event);
    return true;
  });
}

void tracer_state::on_committed(const committed_effects& committed) {
  if (committed->events.empty()) return;
  catch_up(committed->events.front().seq());
  next_seq = committed->events.back().seq() + 1;
  if (std::none_of(committed->events.begin(), committed->events.end(), has_ended)) return;
  if (!context->poster || !leadership_of(*context).is_leader()) return;
  const auto tables = context->store->read();
  for (const v1::Event& event : committed->events) export_ended(*tables, event);
}

tracer_actor::behavior_type tracer(tracer_actor::stateful_pointer<tracer_state> self, service_context_ptr context) {
  auto& state = self->state;
  state.context = std::move(context);
  state.next_seq = core::events_since(*state.context->store->read(), 0).end;
  self->set_exit_handler([self, &state](const caf::exit_msg& message) {
    attempt_to(tracer_state::name, [&] { state.catch_up(core::events_since(*state.context->store->read(), 0).end); });
    self->quit(message.reason);
  });
  return {guarded(self, [&state](const committed_effects& done) { state.on_committed(done); })};
}

}  // namespace hive
