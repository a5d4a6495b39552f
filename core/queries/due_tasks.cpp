#include "core/queries/due_tasks.hpp"

#include <algorithm>
#include <limits>

#include "core/plan_validation/item_lists.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/schedule_runs.hpp"
#include "core/records/timer_rows.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t due_timers_max = 100'000;
/// Of tasks, and again of schedules and their steps.
constexpr std::int64_t due_reads_max = 10'000;
constexpr std::uint64_t due_items_work_max = 1'000'000;

/// Whether the timer ends a delay, a backoff, or the sleep of a durable function. Timers are never disarmed.
bool makes_ready(const table_reader& tables, timer_kind kind, std::uint64_t id, const v1::TaskStatus& status,
                 std::int64_t due_unix_ms) {
  if (kind == timer_kind::ready) {
    return status.state() == v1::TASK_STATE_SCHEDULED && status.due_unix_ms() == due_unix_ms &&
           status.reason() != v1::REASON_WAITS_FOR_TIME;
  }
  bool is_next = false;
  if (status.reason() != v1::REASON_SUSPENDED) return false;
  scan_index(tables, journal_of(id, status), journal_part::due, {}, [&](std::string_view at, std::string_view) {
    is_next = static_cast<std::int64_t>(read_u64(at, 0)) == due_unix_ms;
    return false;
  });
  return is_next;
}

std::uint64_t at_most(std::uint64_t count, std::uint32_t max_parallel) {
  return max_parallel == 0 ? count : std::min<std::uint64_t>(count, max_parallel);
}

class due_search {
 public:
  due_search(const table_reader& tables, std::int64_t until_unix_ms, const due_task_visitor& visit)
      : tables_(tables), until_unix_ms_(until_unix_ms), visit_(visit) {}

  std::uint64_t count_tasks() {
    std::uint64_t count = 0;
    std::uint32_t rows_left = due_timers_max;
    reads_left_ = due_reads_max;
    scan_timers(tables_, [&](std::string_view at, std::string_view) {
      if (!is_soon(at)) return false;
      const auto kind = static_cast<timer_kind>(read_number(at, 8, 1));
      if (kind != timer_kind::ready && kind != timer_kind::journal_due) return --rows_left > 0;
      const std::uint64_t id = read_u64(at, 9);
      const auto status = views::read_status(tables_, id);
      if (status && makes_ready(tables_, kind, id, *status, static_cast<std::int64_t>(read_u64(at, 0)))) {
        if (const auto spec = views::read_spec_without_payload(tables_, id))
          count += visit_(*spec, *status, status->is_array() ? size_of(*spec) : 1);
      }
      return --rows_left > 0 && --reads_left_ > 0;
    });
    return count;
  }

  std::uint64_t count_runs() {
    std::uint64_t count = 0;
    reads_left_ = due_reads_max;
    tables_.scan(table::schedule_due, {}, [&](std::string_view at, std::string_view) {
      if (!is_soon(at)) return false;
      const auto schedule = views::read_record<v1::Schedule>(tables_, table::schedule, key{}.u64(read_u64(at, 8)));
      if (schedule && !is_behind_earlier_run(*schedule)) count += count_run(*schedule);
      return --reads_left_ > 0;
    });
    return count;
  }

 private:
  [[nodiscard]] bool is_soon(std::string_view at) const {
    return static_cast<std::int64_t>(read_u64(at, 0)) <= until_unix_ms_;
  }

  /// Such a run is skipped, or takes the place of the earlier one.
  [[nodiscard]] bool is_behind_earlier_run(const v1::Schedule& schedule) const {
    bool has_run = false;
    scan_runs(tables_, schedule.id(), [&](task_id, bool) {
      has_run = true;
      return false;
    });
    return has_run && schedule.spec().overlap() != v1::OVERLAP_POLICY_ALLOW;
  }

  /// How many tasks start at once. An array whose items are templates counts as one.
  std::uint64_t size_of(const v1::TaskSpec& spec) {
    if (!spec.has_fan_out() || item_work_.work_left == 0) return 1;
    item_work_.live_bytes = 0;
    if (!item_work_.spend_bytes(spec.fan_out().ByteSizeLong())) return 1;
    const auto items = list_items(spec.fan_out(), item_work_);
    return items ? at_most(items->count, spec.fan_out().max_parallel()) : 1;
  }

  std::uint64_t count_run(const v1::Schedule& schedule) {
    const auto work = views::read_record<v1::ScheduledWork>(tables_, table::schedule_work, key{}.u64(schedule.id()));
    if (!work) return 0;
    if (work->has_task()) return visit_(work->task(), {}, size_of(work->task()));
    if (!work->has_definition()) return count_first_steps(work->create_plan());
    const auto stored = read_definition(tables_, work->definition().name(), work->definition().version());
    return stored ? count_first_steps(stored->create_plan()) : 0;
  }

  std::uint64_t count_first_steps(const v1::CreatePlan& plan) {
    reads_left_ -= plan.steps_size();
    const std::uint64_t count_max =
        at_most(std::numeric_limits<std::uint64_t>::max(), plan.begin().document().max_parallel());
    std::uint64_t count = 0;
    for (const v1::PlannedStep& one : plan.steps()) {
      const v1::PlanStep& step = one.step();
      const bool has_worker = !step.needs_no_worker() && !step.has_wait() && step.sub_plan() == 0;
      if (has_worker && step.needs().empty() && step.condition().empty() && !step.is_finally() && !step.is_left_out())
        count +=
            visit_(one.task(), v1::TaskStatus::default_instance(), std::min(size_of(one.task()), count_max - count));
    }
    return count;
  }

  const table_reader& tables_;
  std::int64_t until_unix_ms_;
  const due_task_visitor& visit_;
  std::int64_t reads_left_ = 0;
  expr::budget item_work_{due_items_work_max};
};

}  // namespace

std::uint64_t count_due_tasks(const table_reader& tables, std::int64_t until_unix_ms, const due_task_visitor& visit) {
  due_search search{tables, until_unix_ms, visit};
  const std::uint64_t tasks = search.count_tasks();
  return tasks + search.count_runs();
}

}  // namespace hive::core
