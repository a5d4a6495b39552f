#include "core/time/event_purge.hpp"

#include <algorithm>
#include <cstdint>

#include "core/records/event_numbering.hpp"

namespace hive::core {

bool has_excess_events(const context& on) {
  const meta_values& meta = on.state.meta;
  const std::uint64_t events_max = on.state.limits.events_max;
  // Skipped numbers only lower the count, so a short log needs no read.
  if (meta.next_event - meta.first_event <= events_max) return false;
  return event_numbering{on.tables}.count(meta.first_event, meta.next_event) > events_max;
}

void purge_events_before(context& on, std::uint64_t first_kept) {
  const event_numbering numbers{on.tables};
  for (std::uint64_t& first = on.state.meta.first_event; first < first_kept; first = numbers.after(first, 1)) {
    if (on.has_level_20()) {
      on.state.undo.count_row();  // the event_writer erases it when the command has succeeded
    } else {
      on.tables.erase(table::event, key{}.u64(first));
    }
  }
}

v1::Outcome apply_purge_events(context& on, const v1::PurgeEvents& command) {
  // A task has about this many events, so events can be purged as fast as their tasks.
  constexpr std::uint64_t events_per_task = 10;
  const meta_values& meta = on.state.meta;
  const std::uint64_t batch = events_per_task * on.state.limits.purge_batch_max;
  // The retention timer is armed exactly while the table has rows, so one event must stay.
  const event_numbering numbers{on.tables};
  const std::uint64_t end =
      std::min({command.before_seq(), numbers.before(meta.next_event, 1), numbers.after(meta.first_event, batch)});
  v1::Outcome outcome;
  outcome.set_count(static_cast<std::uint32_t>(numbers.count(meta.first_event, end)));
  purge_events_before(on, end);
  return outcome;
}

}  // namespace hive::core
