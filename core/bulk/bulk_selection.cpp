#include "core/bulk/bulk_selection.hpp"

#include <algorithm>

#include "core/listing/label_sources.hpp"
#include "core/listing/task_filter.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/step_end.hpp"
#include "core/requests/task_rules.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/array_task.hpp"

namespace hive::core {
namespace {

// Limits of one tick, so that other commands get their turn in between.
constexpr std::size_t looked_at_max = 2'000;
constexpr std::size_t changed_max = 500;

class selection {
 public:
  selection(const context& on, const v1::BulkChange& change)
      : on_(on), change_(change), filter_(on.tables, change.filter(), change.created_unix_ms()) {}

  std::vector<found_task> take(v1::BulkChange& progress) {
    std::vector<found_task> found;
    const std::size_t count_max =
        change_.rate() == 0 ? changed_max : std::min<std::size_t>(changed_max, change_.rate());
    const std::vector<std::uint64_t> ids = next_candidates(progress);
    std::size_t looked_at = 0;
    for (; looked_at < ids.size() && found.size() < count_max; ++looked_at) {
      const task_id id{ids[looked_at]};
      const auto status = load_status(on_, id);
      if (status && is_wanted(id.value, *status) && is_for_this_pass(id, *status, progress))
        found.push_back({id, progress.looked_at()});
      if (!is_second_pass()) progress.set_looked_at(progress.looked_at() + 1);
    }
    const bool is_over = looked_at == ids.size() && ids.size() < looked_at_max;
    progress.set_next_task_id(is_over ? progress.last_task_id() + 1 : ids[looked_at - 1] + 1);
    return found;
  }

 private:
  [[nodiscard]] std::vector<std::uint64_t> next_candidates(const v1::BulkChange& progress) const {
    const auto source = views::narrow_by_labels(
        on_.tables, views::tasks_in_range(on_.tables, progress.next_task_id(), progress.last_task_id(), false),
        change_.filter().labels(), false);
    std::vector<std::uint64_t> ids;
    while (ids.size() < looked_at_max) {
      const auto candidate = source->next();
      if (!candidate) break;
      ids.push_back(candidate->task);
    }
    return ids;
  }

  [[nodiscard]] bool is_action(v1::BulkChange::Action action) const { return change_.action() == action; }
  [[nodiscard]] bool is_cancel_in_passes() const {
    return is_action(v1::BulkChange::ACTION_CANCEL) && !change_.is_dry_run();
  }
  [[nodiscard]] bool is_second_pass() const { return is_cancel_in_passes() && change_.is_second_pass(); }

  /// A cancel leaves the tasks that workers hold to a second pass. Otherwise each slot that it frees would start one of
  /// the tasks that it has yet to cancel.
  bool is_for_this_pass(task_id id, const v1::TaskStatus& status, v1::BulkChange& progress) const {
    if (!is_cancel_in_passes()) return true;
    if (is_second_pass()) {  // a task may have gone back to waiting since the first pass
      return !is_final(status.state()) && !status.is_plan_parent() && !status.is_array() &&
             !check_plan_has_begun(on_, status);
    }
    if (!is_held(status.state()) || status.worker_id() == 0) return true;
    if (progress.first_running_task_id() == 0) progress.set_first_running_task_id(id.value);
    progress.set_last_running_task_id(std::max(progress.last_running_task_id(), id.value));
    return false;
  }

  bool is_wanted(std::uint64_t id, const v1::TaskStatus& status) {
    const bool is_move = is_action(v1::BulkChange::ACTION_MOVE);
    const bool finds_waiting_items = is_move || is_action(v1::BulkChange::ACTION_CANCEL);
    if (!filter_.passes(id, status) && !(finds_waiting_items && is_array_in_line(id, status))) return false;
    if (!passes_by_spec(id, status)) return false;
    if (is_move && change_.has_to_version())
      return has_begun_run(status) && !status.is_plan_parent() && !status.is_array();
    // No change of its plan or array ends the pause of a parked step or item.
    const bool starts_now =
        is_move ? change_.has_delay_ms() && change_.delay_ms() == 0 : is_action(v1::BulkChange::ACTION_RETRY);
    if (starts_now && status.journal().has_parking()) return true;
    if (starts_now && is_move && is_part_in_backoff(status)) return true;
    if (is_move) return !status.is_plan_parent() && !is_item(status);
    return is_action(v1::BulkChange::ACTION_PURGE) ? !is_purged_with_its_whole(status)
                                                   : !is_covered_by_its_whole(status);
  }

  bool passes_by_spec(std::uint64_t id, const v1::TaskStatus& status) {
    if (!filter_.needs_spec()) return true;
    const v1::TaskSpec spec = require_spec_without_payload(on_, task_id{id});
    return filter_.passes(id, status, spec);
  }

  /// Whether the task is a running array with queued items, and the filter asks for queued tasks.
  bool is_array_in_line(std::uint64_t id, const v1::TaskStatus& status) {
    if (!status.is_array() || status.state() != v1::TASK_STATE_RUNNING) return false;
    const auto& states = change_.filter().states();
    if (std::find(states.begin(), states.end(), v1::TASK_STATE_QUEUED) == states.end()) return false;
    return filter_.passes_in_any_state(id, status) && waiting_items(require_array(on_, status.array_id()).row) != 0;
  }

  bool is_purged_with_its_whole(const v1::TaskStatus& status) {
    const std::uint64_t whole =
        is_item(status) ? require_array(on_, status.array_id()).row.task_id() : status.plan_id();
    return whole != 0 && whole != change_.filter().plan_id();
  }

  bool matches(std::uint64_t id) {
    const auto status = load_status(on_, task_id{id});
    return status && filter_.passes(id, *status) && passes_by_spec(id, *status);
  }

  [[nodiscard]] bool is_rerun_by_plan_retry(const v1::TaskStatus& status) const {
    if (!is_item(status)) return end_of(status) == need_end::bad;
    const task_id head{read_array(on_.tables, status.array_id()).task_id()};
    return require_step(on_, head).state() != v1::TASK_STATE_COMPLETED ||
           !allows_failures(require_plan_step(on_, plan_id{status.plan_id()}, status.step_index()));
  }

  /// Whether this cancel or retry reaches the step or item through its plan or array, which comes first by id.
  bool is_covered_by_its_whole(const v1::TaskStatus& status) {
    const bool is_retry = is_action(v1::BulkChange::ACTION_RETRY);
    if (status.plan_id() == 0 && !is_item(status)) return false;
    // It has already run again.
    if (is_retry && status.finished_unix_ms() > change_.created_unix_ms()) return true;
    if (is_item(status)) {
      const v1::Array array = read_array(on_.tables, status.array_id());
      if (array.sweep() == v1::Array::SWEEP_PURGE || matches(array.task_id())) return true;
    }
    if (status.plan_id() == 0 || status.plan_id() == change_.filter().plan_id()) return false;
    if (!is_retry) return matches(status.plan_id());
    if (!is_rerun_by_plan_retry(status)) return false;
    const auto plan = views::read_plan_status(on_.tables, status.plan_id());
    const bool is_being_retried =
        plan && (plan->sweep() == v1::PlanStatus::SWEEP_RETRY || plan->state() == v1::PLAN_STATE_WAITING);
    return is_being_retried || matches(status.plan_id());
  }

  const context& on_;
  const v1::BulkChange& change_;
  views::task_filter filter_;
};

}  // namespace

std::vector<found_task> select_tasks(const context& on, const v1::BulkChange& change, v1::BulkChange& progress) {
  return selection{on, change}.take(progress);
}

}  // namespace hive::core
