#include "core/schedules/backfill.hpp"

#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_line.hpp"
#include "core/records/schedule_runs.hpp"
#include "core/schedules/schedule_record.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/uniqueness.hpp"

namespace hive::core {
namespace {

/// Regular runs that may go ahead of the next backfilled one. Ten make up for the delay if a run takes up to 90 % of
/// the schedule's interval.
constexpr std::uint32_t regular_turns = 10;
/// How long a run waits before it tries again to take a unique key that another task holds.
constexpr std::int64_t key_retry_ms = 1'000;

/// The run takes its unique key only now, or the runs of one backfill would conflict with each other.
bool take_key_for_turn(context& on, task_id id, v1::TaskStatus& status) {
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  if (!spec.has_unique()) return true;
  status.set_unique_while(spec.unique().lasting());
  return !retake_unique_key(on, id, status);
}

/// Timeouts and the deadline count from here.
void begin_turn(context& on, task_id id, v1::TaskStatus& status) {
  if (status.reason() != v1::REASON_BACKFILL) return;  // a large plan that is being canceled
  arm_total_timeout(on, id, status, require_spec_without_payload(on, id));
  if (!status.is_plan_parent()) return make_ready(on, id, status, v1::REASON_WAITS_FOR_WORKER);
  store_status(on, id, status);
  plan_record plan = load_plan(on, id).value();
  arm_deadline(on, plan);
  store_plan(on, plan);
  begin_successor(on, id);
}

}  // namespace

task_id first_waiting_run(const context& on, std::uint64_t schedule) {
  return find_run(on.tables, schedule, /*is_waiting=*/true);
}

bool start_backfilled_run(context& on, std::uint64_t schedule_id, std::optional<v1::Schedule>& schedule) {
  const task_id id = first_waiting_run(on, schedule_id);
  if (!id.is_set()) return false;
  // The policy may have been changed since the backfill.
  const bool may_overlap = schedule && schedule->spec().overlap() == v1::OVERLAP_POLICY_ALLOW;
  const bool is_regular_turn =
      schedule && !schedule->status().waiting().empty() && schedule->status().regular_turns_left() != 0;
  if (!may_overlap && (is_regular_turn || first_run(on, schedule_id).is_set())) return false;
  v1::TaskStatus status = require_step(on, id);
  if (!take_key_for_turn(on, id, status)) {
    arm_timer(on, due_after(on.now, key_retry_ms), timer_kind::schedule_start, schedule_id);
    return false;
  }
  on.tables.put(table::schedule_run, run_key(schedule_id, id), {});
  if (schedule) {
    schedule->mutable_status()->set_regular_turns_left(regular_turns);
    store_schedule(on, *schedule);
  }
  if (may_overlap) arm_timer(on, on.now, timer_kind::schedule_start, schedule_id);
  begin_turn(on, id, status);
  return true;
}

v1::OverlapPolicy effective_overlap(const v1::Schedule& schedule) {
  const v1::OverlapPolicy own = schedule.spec().overlap();
  const bool is_kept = own == v1::OVERLAP_POLICY_ALLOW || own == v1::OVERLAP_POLICY_QUEUE_ALL;
  return is_kept || schedule.status().regular_turns_left() == 0 ? own : v1::OVERLAP_POLICY_QUEUE_ONE;
}

}  // namespace hive::core
