#include "core/time/event_purge.hpp"

#include <algorithm>
#include <cstdint>

namespace hive::core {

v1::Outcome apply_purge_events(context& on, const v1::PurgeEvents& command) {
  // A task has about this many events, so events can be purged as fast as their tasks.
  constexpr std::uint64_t events_per_task = 10;
  meta_values& meta = on.state.meta;
  const std::uint64_t batch = events_per_task * on.state.limits.purge_batch_max;
  // The retention timer is armed exactly while the table has rows, so one row must stay.
  const std::uint64_t end = std::min({command.before_seq(), meta.next_event - 1, meta.first_event + batch});
  v1::Outcome outcome;
  for (; meta.first_event < end; ++meta.first_event) {
    on.tables.erase(table::event, key{}.u64(meta.first_event));
    outcome.set_count(outcome.count() + 1);
  }
  return outcome;
}

}  // namespace hive::core
