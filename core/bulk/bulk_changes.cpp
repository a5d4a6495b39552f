#include "core/bulk/bulk_changes.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "core/bulk/bulk_selection.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/listing/task_filter.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/resolvable_steps.hpp"
#include "core/requests/item_retry.hpp"
#include "core/requests/task_rules.hpp"
#include "core/runs/version_counts.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/replaced_tasks.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/text_rules.hpp"
#include "core/validation/worker_versions.hpp"
#include "core/views/array_views.hpp"

namespace hive::core {
namespace {

constexpr std::size_t under_way_max = 100;
constexpr std::size_t ended_max = 1'000;
constexpr std::uint32_t rate_max = 1'000'000;
constexpr std::int64_t kept_ms = 24LL * 3600 * 1000;
constexpr int refusals_max = 10;
constexpr std::int64_t second_ms = 1'000;

void store_change(context& on, const v1::BulkChange& change) {
  put_message(on, table::bulk_change, key{}.u64(change.id()), change);
}

/// The states in which the action does something, if the filter names none.
std::vector<v1::TaskState> default_states(v1::BulkChange::Action action) {
  switch (action) {
    case v1::BulkChange::ACTION_CANCEL:
      return {v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_BLOCKED, v1::TASK_STATE_QUEUED, v1::TASK_STATE_LEASED,
              v1::TASK_STATE_RUNNING};
    case v1::BulkChange::ACTION_RETRY:
      return {v1::TASK_STATE_FAILED, v1::TASK_STATE_CANCELED};
    case v1::BulkChange::ACTION_PURGE:
      return {v1::TASK_STATE_COMPLETED, v1::TASK_STATE_FAILED, v1::TASK_STATE_CANCELED, v1::TASK_STATE_SKIPPED};
    default:
      return {v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_BLOCKED, v1::TASK_STATE_QUEUED};
  }
}

/// Whether it says which tasks; a state alone does not, since the action implies it. A reason is nearly as broad,
/// so it suffices only for a move, which neither ends nor repeats work.
bool is_narrow(const v1::BulkChange& change) {
  const v1::ListTasksRequest& filter = change.filter();
  if (change.action() == v1::BulkChange::ACTION_MOVE && !filter.reasons().empty()) return true;
  return !filter.type().empty() || !filter.queue().empty() || !filter.labels().empty() || filter.plan_id() != 0 ||
         filter.worker_id() != 0 || !filter.title_contains().empty() || filter.created_after_unix_ms() != 0 ||
         filter.created_before_unix_ms() != 0 || filter.finished_after_unix_ms() != 0 ||
         filter.finished_before_unix_ms() != 0 || !filter.error_group().empty() || !filter.stage().empty() ||
         !filter.annotations().empty() || filter.is_parked() || !filter.version().empty() ||
         views::selects_by_attempts(filter);
}

std::optional<error> check_no_list_options(const v1::ListTasksRequest& filter) {
  constexpr const char* advice = "applies only to lists; list the tasks, and change them by their ids";
  if (filter.slowest_first()) return invalid("change.filter.slowest_first", advice);
  if (!filter.unique_key().empty()) return invalid("change.filter.unique_key", advice);
  if (!filter.idempotency_key().empty()) return invalid("change.filter.idempotency_key", advice);
  return std::nullopt;
}

bool changes_version(const v1::BulkChange& change) { return change.has_to_version(); }

std::optional<error> check_version_change(const context& on, const v1::BulkChange& change) {
  if (change.action() != v1::BulkChange::ACTION_MOVE) return invalid("change.to_version", "applies only to a move");
  if (auto checked = check_version(change.to_version(), "change.to_version"); !checked) return checked.failure();
  return check_version_room(on, change.to_version(), "change.to_version");
}

/// A run changes its version also while a worker holds it.
std::vector<v1::TaskState> default_states(const v1::BulkChange& change) {
  return default_states(changes_version(change) ? v1::BulkChange::ACTION_CANCEL : change.action());
}

std::optional<error> check_change(const context& on, const v1::BulkChange& change) {
  const core_limits& limits = on.state.limits;
  if (!v1::BulkChange::Action_IsValid(change.action()) || change.action() == v1::BulkChange::ACTION_UNSPECIFIED)
    return invalid("change.action", "must be cancel, retry, purge or move");
  if (change.filter().array_id() != 0)
    return invalid("change.filter.array_id", "items cannot be changed in bulk; change their array instead");
  if (auto checked = views::check_filter(change.filter()); !checked) return within("change.filter.", checked.failure());
  if (auto failure = check_no_list_options(change.filter())) return failure;
  if (!is_narrow(change))
    return invalid("change.filter",
                   "must select tasks by type, queue, label, plan, worker, title, time or error group");
  if (change.rate() > rate_max) return out_of_range("change.rate", change.rate(), 0, rate_max);
  if (auto checked = check_duration(change.grace_ms(), "change.grace_ms"); !checked) return checked.failure();
  if (auto checked = check_text(change.message(), limits.reason_text_bytes_max, "change.message"); !checked)
    return checked.failure();
  const bool is_move = change.action() == v1::BulkChange::ACTION_MOVE;
  const bool has_place = !change.queue().empty() || change.has_priority() || change.has_delay_ms();
  if (auto failure = changes_version(change) ? check_version_change(on, change) : std::nullopt) return failure;
  if (is_move != has_place && !changes_version(change))
    return invalid("change.queue", is_move ? "a move needs a queue, a priority or delay_ms"
                                           : "queue, priority and delay_ms apply only to a move");
  if (!change.queue().empty()) {
    if (auto checked = check_name(change.queue(), limits.name_bytes_max, "change.queue"); !checked)
      return checked.failure();
  }
  if (auto checked = check_duration(change.delay_ms(), "change.delay_ms"); !checked) return checked.failure();
  return std::nullopt;
}

v1::MoveTask move_of(const v1::BulkChange& change, task_id id) {
  v1::MoveTask move;
  move.set_task_id(id.value);
  move.set_queue(change.queue());
  if (change.has_priority()) move.set_priority(change.priority());
  if (change.has_delay_ms()) move.set_delay_ms(change.delay_ms());
  if (change.has_to_version()) move.set_to_version(change.to_version());
  return move;
}

/// Does to one task what a client could do by its id.
v1::Outcome change_task(context& on, const v1::BulkChange& change, task_id id, const v1::TaskStatus& status) {
  switch (change.action()) {
    case v1::BulkChange::ACTION_CANCEL: {
      v1::CancelTask cancel;
      cancel.set_task_id(id.value);
      cancel.set_message(change.message());
      cancel.set_grace_ms(change.grace_ms());
      return apply_cancel_task(on, cancel);
    }
    case v1::BulkChange::ACTION_RETRY: {
      if (status.is_plan_parent()) {
        v1::ControlPlan retry;
        retry.set_plan_id(id.value);
        retry.set_action(v1::ControlPlan::ACTION_RETRY);
        return apply_control_plan(on, retry);
      }
      v1::RetryTask retry;
      retry.set_task_id(id.value);
      return apply_retry(on, retry);
    }
    case v1::BulkChange::ACTION_PURGE: {
      v1::PurgeTask purge;
      purge.set_task_id(id.value);
      return apply_purge_task(on, purge);
    }
    default:
      return apply_move_task(on, move_of(change, id));
  }
}

/// The plan or array that a step or item belongs to, or else the task itself.
task_id whole_of(const context& on, task_id id, const v1::TaskStatus& status) {
  if (status.plan_id() != 0) return task_id{status.plan_id()};
  return is_item(status) ? task_id{read_array(on.tables, status.array_id()).task_id()} : id;
}

/// Whether a newer task has replaced this one, or an array, plan or workflow that it works for.
bool is_replaced_work(const context& on, task_id id) {
  while (const auto status = load_status(on, id)) {
    if (is_replaced_task(on, id)) return true;
    const task_id whole = whole_of(on, id, *status);
    if (whole == id && status->parent().is_detached()) return false;
    id = whole == id ? task_id{status->parent().task_id()} : whole;
  }
  return false;
}

v1::Outcome outcome_of_check(const std::optional<error>& failure) { return failure ? refuse(*failure) : v1::Outcome{}; }

v1::Outcome try_retry(context& on, const v1::BulkChange& change, task_id id, const v1::TaskStatus& status) {
  if (status.journal().has_parking()) {
    v1::Outcome outcome;
    outcome.set_is_replay(status.state() == v1::TASK_STATE_QUEUED || is_held(status.state()));
    return outcome;
  }
  const auto failure = status.is_plan_parent() ? check_plan_retry(on, id, status) : check_any_retry(on, id, status);
  return outcome_of_check(failure ? failure : try_key_retake(on, whole_of(on, id, status), change.id()));
}

/// Predicts the outcome of change_task().
v1::Outcome try_task(context& on, const v1::BulkChange& change, task_id id, const v1::TaskStatus& status) {
  switch (change.action()) {
    case v1::BulkChange::ACTION_CANCEL:
      return outcome_of_check(check_task_cancel(on, id, status));
    case v1::BulkChange::ACTION_RETRY:
      return try_retry(on, change, id, status);
    case v1::BulkChange::ACTION_PURGE:
      return outcome_of_check(check_task_purge(on, id, status));
    default:
      return outcome_of_check(check_task_move(on, move_of(change, id), status));
  }
}

v1::Outcome change_or_try(context& on, const v1::BulkChange& change, task_id id, const v1::TaskStatus& status) {
  const auto& states = change.filter().states();
  const bool is_found_by_items = status.is_array() && status.state() == v1::TASK_STATE_RUNNING &&
                                 std::find(states.begin(), states.end(), v1::TASK_STATE_RUNNING) == states.end();
  if (change.action() == v1::BulkChange::ACTION_CANCEL && is_found_by_items)
    return refuse(errc::failed_precondition,
                  "the waiting items of a running array cannot be canceled alone: cancel the array");
  if (change.action() == v1::BulkChange::ACTION_PURGE && is_interrupted_entity(on.tables, id, status) &&
      is_kept_for_key(on.tables, id, status))
    return refuse(errc::failed_precondition,
                  "the task keeps state or messages for its unique key: to reset it, purge it by its id",
                  "change.filter");
  if (change.action() == v1::BulkChange::ACTION_RETRY && is_final(status.state()) && is_replaced_work(on, id))
    return refuse(errc::failed_precondition, "a newer task has replaced it: to run it anyway, retry it by its id",
                  "change.filter");
  return change.is_dry_run() ? try_task(on, change, id, status) : change_task(on, change, id, status);
}

/// How many items the change affects if the task is an array. Call it before the change.
std::uint32_t count_affected_items(const context& on, const v1::BulkChange& change, const v1::TaskStatus& status) {
  const auto items = views::read_item_counts(on.tables, status);
  if (!items) return 0;
  switch (change.action()) {
    case v1::BulkChange::ACTION_CANCEL:
      return items->waiting() + items->under_way();
    case v1::BulkChange::ACTION_RETRY:
      return items->waiting() + items->failed() + items->canceled();
    case v1::BulkChange::ACTION_PURGE:
      return items->total();
    default:
      return items->waiting();
  }
}

/// Refusals are counted together if they have the same code: the same error for the same kind of task, with the same
/// state of the task or its plan in the way.
std::string refusal_code(const context& on, const v1::BulkChange& change, const v1::TaskStatus& status,
                         const v1::Status& why) {
  std::string code = hive::to_string(to_error(why).code) + "," + why.field();
  if (is_item(status)) return code + ",item";
  if (status.is_plan_parent()) code += ",plan";
  if (status.is_array()) code += ",array";
  const auto states = default_states(change.action());
  if (std::find(states.begin(), states.end(), status.state()) == states.end())
    return code + "," + views::name_of(status.state());
  const auto plan = status.plan_id() == 0 ? std::nullopt : views::read_plan_status(on.tables, status.plan_id());
  return plan ? code + ",plan=" + views::name_of(plan->state()) : code;
}

void note_refusal(v1::BulkChange& change, task_id id, const stored_text& message) {
  change.set_refused(change.refused() + 1);
  for (auto& known : *change.mutable_refusals()) {
    if (message_of(known) == message) return known.set_count(known.count() + 1);
  }
  if (change.refusals_size() >= refusals_max) return;
  v1::BulkChange::Refusal& refusal = *change.add_refusals();
  set_message(refusal, message);
  refusal.set_count(1);
  refusal.set_task_id(id.value);
}

void end_change(context& on, v1::BulkChange& change) {
  change.set_ended_unix_ms(on.now);
  erase_tried_keys(on, change.id());
  arm_timer(on, due_after(on.now, kept_ms), timer_kind::bulk_change, change.id());
}

void begin_second_pass_if_due(v1::BulkChange& change) {
  if (change.next_task_id() <= change.last_task_id() || change.is_second_pass() || change.last_running_task_id() == 0)
    return;
  change.set_is_second_pass(true);
  change.set_next_task_id(change.first_running_task_id());
  change.set_last_task_id(change.last_running_task_id());
}

void go_on(context& on, v1::BulkChange& change) {
  const v1::BulkChange asked = change;
  const std::vector<found_task> found = select_tasks(on, asked, change);
  // Whoever asked for it is who does it.
  const std::string_view by = std::exchange(on.by, asked.created_by());
  std::size_t done = 0;
  for (; done < found.size(); ++done) {
    const task_id id = found[done].id;
    if (done > 0 && is_budget_spent(on)) {
      change.set_next_task_id(id.value);
      change.set_looked_at(found[done].looked_at_before);
      break;
    }
    const auto status = load_status(on, id);
    if (!status) continue;  // one of the others has taken it along
    const working_on next{on, asked.action() == v1::BulkChange::ACTION_CANCEL ? id : task_id{}};
    const std::uint32_t items = count_affected_items(on, asked, *status);
    const bool may_warn = asked.action() == v1::BulkChange::ACTION_RETRY && change.warning().empty();
    const std::string warning = may_warn ? warn_of_repeated_step(on.tables, id, *status) : "";
    const v1::Outcome outcome = change_or_try(on, asked, id, *status);
    // An item that the retry of its array is about to start.
    if (outcome.is_replay() && asked.action() == v1::BulkChange::ACTION_RETRY) continue;
    if (is_ok(outcome.status())) {
      change.set_changed(change.changed() + 1);
      change.set_changed_items(change.changed_items() + items);
      if (!warning.empty())
        set_warning(change, hive_text("in " + to_string(id) + " and perhaps in later tasks, " + warning));
    } else {
      const v1::Status& why = outcome.status();
      note_refusal(change, id, hive_text(why.message(), refusal_code(on, asked, *status, why)));
    }
  }
  on.by = by;
  begin_second_pass_if_due(change);
  if (change.next_task_id() > change.last_task_id()) {
    end_change(on, change);
  } else {
    const std::int64_t pause_ms = asked.rate() == 0 ? 0 : static_cast<std::int64_t>(done) * second_ms / asked.rate();
    arm_timer(on, due_after(on.now, pause_ms), timer_kind::bulk_change, change.id());
  }
  store_change(on, change);
}

/// The last one is kept, so that no number is given twice.
void forget(context& on, const v1::BulkChange& change) {
  const bool is_last = !first_key(on.tables, table::bulk_change, key{}.u64(change.id() + 1));
  if (is_last) return arm_timer(on, due_after(on.now, kept_ms), timer_kind::bulk_change, change.id());
  on.tables.erase(table::bulk_change, key{}.u64(change.id()));
}

/// The ids that it is about: those of a plan's steps, or all that there are.
result<void> set_range(const context& on, v1::BulkChange& change) {
  change.set_next_task_id(0);
  change.set_last_task_id(make_id(on.state.shard, on.state.meta.next_task) - 1);
  if (change.filter().plan_id() == 0) return {};
  const auto plan = load_plan(on, plan_id{change.filter().plan_id()});
  if (!plan || is_hidden(*plan)) return within("change.filter.", no_such_plan(plan_id{change.filter().plan_id()}));
  change.set_next_task_id(plan->spec.first_step_task_id());
  change.set_last_task_id(plan->spec.first_step_task_id() + plan->spec.step_count() - 1);
  return {};
}

}  // namespace

v1::Outcome apply_start_bulk_change(context& on, const v1::StartBulkChange& command) {
  if (const auto wrong = check_change(on, command.change())) return refuse(*wrong);
  std::uint64_t last = 0;
  std::size_t under_way = 0;
  std::size_t ended = 0;
  std::uint64_t oldest_ended = 0;
  on.tables.scan_back(table::bulk_change, {}, [&](std::string_view at, std::string_view value) {
    v1::BulkChange other;
    if (!other.ParseFromArray(value.data(), static_cast<int>(value.size())))
      throw table_error(errc::data_loss, "a bulk change cannot be read");
    last = std::max(last, read_u64(at, 0));
    if (other.ended_unix_ms() == 0) {
      ++under_way;
    } else {
      ++ended;
      oldest_ended = other.id();
    }
    return true;
  });
  if (under_way >= under_way_max)
    return refuse(errc::resource_exhausted, std::to_string(under_way_max) +
                                                " bulk changes are running already: wait for one to end, or stop one");
  v1::Outcome outcome;
  v1::BulkChange& change = *outcome.mutable_bulk_change();
  change = command.change();
  change.set_id(last + 1);
  if (const auto ranged = set_range(on, change); !ranged) return refuse(ranged.failure());
  if (change.filter().states().empty() && change.filter().is_parked() &&
      change.action() == v1::BulkChange::ACTION_RETRY) {
    change.mutable_filter()->add_states(v1::TASK_STATE_SCHEDULED);
    change.mutable_filter()->add_states(v1::TASK_STATE_BLOCKED);  // a failing step
  }
  if (change.filter().states().empty()) {
    for (const v1::TaskState state : default_states(change)) change.mutable_filter()->add_states(state);
  }
  change.set_created_unix_ms(on.now);
  change.set_created_by(std::string{on.by});
  change.set_ended_unix_ms(0);
  change.set_is_stopped(false);
  change.set_looked_at(0);
  change.set_changed(0);
  change.clear_changed_items();
  change.set_refused(0);
  change.clear_refusals();
  set_warning(change, {});
  change.clear_first_running_task_id();
  change.clear_last_running_task_id();
  change.clear_is_second_pass();
  if (change.is_dry_run()) change.set_rate(0);  // it does nobody harm
  if (ended >= ended_max) on.tables.erase(table::bulk_change, key{}.u64(oldest_ended));
  arm_timer(on, on.now, timer_kind::bulk_change, change.id());
  store_change(on, change);
  return outcome;
}

v1::Outcome apply_stop_bulk_change(context& on, const v1::StopBulkChange& command) {
  v1::Outcome outcome;
  v1::BulkChange& change = *outcome.mutable_bulk_change();
  if (!read_message(on.tables, table::bulk_change, key{}.u64(command.id()), change))
    return refuse(errc::not_found, "there is no bulk change " + std::to_string(command.id()), "id");
  if (change.ended_unix_ms() != 0) {
    outcome.set_is_replay(true);
    return outcome;
  }
  change.set_is_stopped(true);
  end_change(on, change);
  store_change(on, change);
  return outcome;
}

void on_bulk_timer(context& on, std::uint64_t id) {
  v1::BulkChange change;
  if (!read_message(on.tables, table::bulk_change, key{}.u64(id), change)) return erase_tried_keys(on, id);
  if (change.ended_unix_ms() == 0) return go_on(on, change);
  erase_tried_keys(on, id);
  if (due_after(change.ended_unix_ms(), kept_ms) <= on.now) forget(on, change);
}

}  // namespace hive::core
