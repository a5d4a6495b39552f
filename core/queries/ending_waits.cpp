#include "core/queries/ending_waits.hpp"

#include <string_view>

#include "core/records/record_reader.hpp"
#include "core/records/timer_rows.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t wait_timers_max = 100'000;
constexpr std::uint32_t wait_reads_max = 10'000;
/// A change continues at one of the next ticks. Later timers of the same kinds only recheck or clean up.
constexpr std::int64_t continuation_ms_max = 100;

/// Such a timer can be all that there is between the end of one step and the start of the next.
bool continues_plan(timer_kind kind) {
  switch (kind) {
    case timer_kind::release:
    case timer_kind::plan_sweep:
    case timer_kind::plan_line:
    case timer_kind::sub_plan:
    case timer_kind::sub_plan_sweep:
    case timer_kind::child_end:
    case timer_kind::signal_wait:
    case timer_kind::array_sweep:
    case timer_kind::array_gather:
      return true;
    default:
      return false;
  }
}

/// Timers are never disarmed, so the task may have ended or got another due time.
bool ends_wait_of_plan(const table_reader& tables, std::uint64_t id, std::int64_t due_unix_ms) {
  const auto status = views::read_status(tables, id);
  if (!status || status->plan_id() == 0 || status->is_plan_parent() || status->due_unix_ms() != due_unix_ms)
    return false;
  if (status->state() != v1::TASK_STATE_SCHEDULED && status->state() != v1::TASK_STATE_BLOCKED) return false;
  const auto plan = views::read_plan_status(tables, status->plan_id());
  if (!plan || plan->state() == v1::PLAN_STATE_PAUSED) return false;
  const auto step = views::read_step(tables, status->plan_id(), status->step_index());
  return step && (step->has_wait() || step->needs_no_worker() || step->sub_plan() != 0);
}

}  // namespace

std::uint32_t count_ending_waits(const table_reader& tables, std::int64_t now_unix_ms, std::int64_t within_ms) {
  std::uint32_t count = 0;
  std::uint32_t rows_left = wait_timers_max;
  std::uint32_t reads_left = wait_reads_max;
  scan_timers(tables, [&](std::string_view at, std::string_view) {
    const std::int64_t due_unix_ms = due_of_timer(at);
    if (due_unix_ms > now_unix_ms + within_ms) return false;
    if (kind_of_timer(at) == timer_kind::ready) {
      --reads_left;
      if (ends_wait_of_plan(tables, read_u64(at, 9), due_unix_ms)) ++count;
    } else if (continues_plan(kind_of_timer(at)) && due_unix_ms <= now_unix_ms + continuation_ms_max) {
      ++count;
    }
    return --rows_left > 0 && reads_left > 0;
  });
  return count;
}

}  // namespace hive::core
