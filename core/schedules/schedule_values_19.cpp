// The traces of schedules at rules level 19. What they write must not change.
#include "base/trace_context.hpp"
#include "core/schedules/schedule_values.hpp"

namespace hive::core {

void renew_trace_at_level_19(const v1::ScheduledTime& time, std::int64_t now_unix_ms, v1::TaskSpec& spec) {
  auto trace = parse_trace_parent(spec.trace_parent());
  if (!trace) return;
  trace->is_sampled = true;  // level 19 always writes the flags 01
  trace->trace_id = derive_trace_id(time.schedule_id(), static_cast<std::uint64_t>(now_unix_ms ^ time.fire_unix_ms()));
  spec.set_trace_parent(to_trace_parent(*trace));
}

}  // namespace hive::core
