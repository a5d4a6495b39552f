#include "core/time/event_purge.hpp"

#include <algorithm>
#include <cstdint>

namespace hive::core {

void purge_events_before(context& on, std::uint64_t first_kept) {
  for (std::uint64_t& first = on.state.meta.first_event; first < first_kept; ++first) {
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
  const std::uint64_t end = std::min({command.before_seq(), meta.next_event - 1, meta.first_event + batch});
  v1::Outcome outcome;
  outcome.set_count(static_cast<std::uint32_t>(end - std::min(end, meta.first_event)));
  purge_events_before(on, end);
  return outcome;
}

}  // namespace hive::core
