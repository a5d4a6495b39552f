// Another place in the line for a task that waits: another queue, priority or earliest start. Also another
// worker version for a durable function.
#include "base/duration.hpp"
#include "base/task_scope.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/aging.hpp"
#include "core/admission/array_record.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/admission/task_index.hpp"
#include "core/admission/useless_calls.hpp"
#include "core/admission/wakings.hpp"
#include "core/attempts/parking.hpp"
#include "core/listing/scope_view.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/requests/task_rules.hpp"
#include "core/runs/run_options.hpp"
#include "core/runs/version_counts.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/text_rules.hpp"
#include "core/validation/worker_versions.hpp"

namespace hive::core {
namespace {

bool changes_place(const v1::MoveTask& command) {
  return !command.queue().empty() || command.has_priority() || command.has_delay_ms();
}

bool changes_version(const v1::MoveTask& command) { return command.has_to_version(); }

std::optional<error> check_move(const context& on, const v1::MoveTask& command) {
  const core_limits& limits = on.state.limits;
  if (changes_version(command)) {
    if (const auto checked = check_version(command.to_version(), "to_version"); !checked) return checked.failure();
  } else if (!changes_place(command)) {
    return invalid("queue", "a move needs a queue, a priority or delay_ms");
  }
  if (!command.queue().empty()) {
    if (const auto checked = check_name(command.queue(), limits.name_bytes_max, "queue"); !checked)
      return checked.failure();
  }
  const auto checked = check_duration(command.delay_ms(), "delay_ms");
  return checked ? std::nullopt : std::optional{checked.failure()};
}

/// Why this task has no place of its own, or none now.
std::optional<error> check_waits(const context& on, const v1::TaskStatus& status) {
  const auto refusal = [](std::string why) { return error{errc::failed_precondition, std::move(why), {}}; };
  if (is_item(status)) return refusal("the task is an item: move its array");
  if (status.is_plan_parent()) return refusal("the task is the parent of a plan: move its waiting steps instead");
  if (status.is_array() && status.state() == v1::TASK_STATE_RUNNING) {
    const v1::Array row = require_array(on, status.array_id()).row;
    if (row.are_items_queued())
      return refusal("cannot move this array, because each of its items is queued separately");
    if (row.has_ending() || waiting_items(row) == 0) return refusal("cannot move the array: it has no waiting items");
    return std::nullopt;
  }
  if (is_held(status.state()) || is_final(status.state()))
    return refusal("the task is " + to_string(status.state()) + ": only waiting tasks can be moved");
  return std::nullopt;
}

/// Even a step or an item may end this pause, although it cannot be delayed.
bool ends_parked_pause(const v1::MoveTask& command, const v1::TaskStatus& status) {
  return status.journal().has_parking() && command.has_delay_ms() && command.delay_ms() == 0;
}

bool only_sets_delay(const v1::MoveTask& command) {
  return command.queue().empty() && !command.has_priority() && command.has_delay_ms();
}

/// Whether the move does nothing to the task's place but start its next attempt now.
bool only_ends_pause(const v1::MoveTask& command, const v1::TaskStatus& status) {
  return only_sets_delay(command) && command.delay_ms() == 0 &&
         (status.journal().has_parking() || is_part_in_backoff(status));
}

/// Whether a suspended run awaits only timers that end at this time or later.
bool sleeps_until(const context& on, journal_id journal, std::uint32_t attempt, std::int64_t unix_ms) {
  bool sleeps = true;
  std::uint32_t seen = 0;
  scan_index(on.tables, journal, journal_part::open, {}, [&](std::string_view at, std::string_view row) {
    if (open_mark::of(row).attempt == attempt) {
      const v1::JournalEntry entry = require_entry(on.tables, journal, unpack_key(at));
      sleeps = entry.key().kind() == v1::JournalKey::KIND_SLEEP && entry.due_unix_ms() >= unix_ms;
    }
    if (++seen > on.state.limits.sweep_steps_max) sleeps = false;
    return sleeps;
  });
  return sleeps;
}

/// Empty unless the move only sets a start time, and the task waits for something else that ends later.
std::string describe_useless_move(const context& on, const v1::MoveTask& command, const v1::TaskStatus& status) {
  const task_id id{command.task_id()};
  if (!only_sets_delay(command) || changes_version(command)) return {};
  if (status.state() != v1::TASK_STATE_BLOCKED || status.not_before_unix_ms() > on.now) return {};
  const std::int64_t start = due_after(on.now, command.delay_ms());
  if (start > on.now &&
      !(is_suspended(status) && sleeps_until(on, journal_of(id.value, status), status.attempt(), start)))
    return {};
  if (!is_suspended(status))
    return "the move cannot start the task, which is blocked; hivectl task explain " + to_string(id) + " says why";
  if (start == on.now && has_step_in_backoff(on, id, status)) return {};
  return "the move cannot end a workflow's sleep or wait; to wake a run early, let it wait for a signal with a timeout";
}

std::optional<error> check_delay(const v1::MoveTask& command, const v1::TaskStatus& status) {
  if (!command.has_delay_ms() || ends_parked_pause(command, status)) return std::nullopt;
  if (status.plan_id() != 0)
    return error{errc::failed_precondition, "cannot delay a step: pause its plan instead", "delay_ms"};
  if (status.state() == v1::TASK_STATE_RUNNING)
    return error{errc::failed_precondition,
                 "cannot delay an array that has started: put its type or a label on hold instead", "delay_ms"};
  return std::nullopt;
}

/// An expression would undo the move.
std::optional<error> check_placement(const context& on, const v1::MoveTask& command, const v1::TaskStatus& status) {
  const bool is_placed_later =
      status.is_array() || status.reason() == v1::REASON_DEPENDENCIES || status.reason() == v1::REASON_REPEATING;
  if (!status.has_rules() || !is_placed_later) return std::nullopt;
  const v1::StepPlacement said = require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).placement();
  const bool is_queue = !command.queue().empty() && !said.queue().empty();
  if (!is_queue && !(command.has_priority() && !said.priority().empty())) return std::nullopt;
  return error{errc::failed_precondition,
               "cannot move the step until the expression that sets this field has been evaluated",
               is_queue ? "queue" : "priority"};
}

/// What a plan has started stays within the plan's scope, whoever moves it.
std::optional<error> check_plan_queue(const context& on, const v1::MoveTask& command, const v1::TaskStatus& status) {
  const auto scope = command.queue().empty() ? std::nullopt : find_enclosing_scope(on.tables, status);
  auto refusal = scope ? check_queue_in_scope(*scope, command.queue(), {}) : std::nullopt;
  if (refusal) refusal->message += " of the task's plan";
  return refusal;
}

/// A run can change its version in any state. One that has failed keeps it for a retry.
std::optional<error> check_pin(const context& on, const v1::MoveTask& command, const v1::TaskStatus& status) {
  const auto refusal = [](std::string why) { return error{errc::failed_precondition, std::move(why), "to_version"}; };
  if (status.state() == v1::TASK_STATE_COMPLETED || status.state() == v1::TASK_STATE_SKIPPED)
    return refusal("the task is " + to_string(status.state()) + ", so it needs no worker any more");
  if (!has_begun_run(status) || status.is_plan_parent() || status.is_array())
    return refusal("only a durable function that has recorded or suspended can be pinned to a version");
  return check_version_room(on, command.to_version(), "to_version");
}

/// [stores]
void change_version(context& on, task_id id, v1::TaskStatus& status, const std::string& version) {
  pin_run(on, status, version);
  sign_queued_run(on, id, status);
  store_status(on, id, status);
}

void change_place(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec, bool has_other_queue) {
  const bool asked_for_limits = on.state.signatures.at(status.signature_id()).has_limits();
  stand_elsewhere(on, id, status, [&] {
    forget_limits(on, status);
    status.set_priority(spec.priority());
    if (has_other_queue) change_signature(on, status, spec);
    if (asked_for_limits) ask_for_limits(on, id, status, &spec);
    status.clear_aged_priority();
    if (is_in_line(status)) set_age(on, id, status);
  });
}

void change_spec(context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  replace_spec(on, id, spec);
  if (status.array_id() == 0) return;
  v1::TaskSpec shared = spec;
  shared.clear_fan_out();
  replace_message(on, table::array_value, key{}.u64(status.array_id()).u32(views::shared_spec_index), shared);
}

/// A task that waits for a time, or for a worker, does so until then; any other will when it comes to that.
void change_start(context& on, task_id id, v1::TaskStatus& status, std::int64_t not_before_unix_ms) {
  status.set_not_before_unix_ms(not_before_unix_ms);
  const bool lies_ahead = not_before_unix_ms > on.now;
  if (status.state() == v1::TASK_STATE_SCHEDULED && lies_ahead) {
    status.set_due_unix_ms(not_before_unix_ms);
    return arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
  }
  if (is_suspended(status) && !lies_ahead) {
    retry_parked(on, id, status);  // ends the backoff of its steps, whether or not they have parked it
    return;
  }
  const bool is_now = status.state() == v1::TASK_STATE_SCHEDULED;
  const bool is_later = status.state() == v1::TASK_STATE_QUEUED && lies_ahead;
  if (!is_now && !is_later) return;
  make_ready(on, id, status, v1::REASON_WAITS_FOR_WORKER);
}

/// The run of a schedule stays in the queue that a move names, until the schedule gets another queue or function.
void note_moved_run(context& on, const v1::MoveTask& command, v1::TaskStatus& status) {
  if (status.schedule_id() == 0 || command.queue().empty()) return;
  status.set_routed_seq(on.state.meta.next_event);
  store_status(on, task_id{command.task_id()}, status);
}

std::string describe(const v1::MoveTask& command) {
  std::string text;
  const auto add = [&text](const std::string& part) { text += (text.empty() ? "" : ", ") + part; };
  if (!command.queue().empty()) add("queue " + command.queue());
  if (command.has_priority()) add("priority " + std::to_string(command.priority()));
  if (command.has_delay_ms()) add(command.delay_ms() == 0 ? "now" : "in " + format_duration_ms(command.delay_ms()));
  if (changes_version(command)) add(command.to_version().empty() ? "any version" : "version " + command.to_version());
  return text;
}

}  // namespace

bool is_part_in_backoff(const v1::TaskStatus& status) {
  return (status.plan_id() != 0 || is_item(status)) &&
         (status.is_retrying() ||
          (status.state() == v1::TASK_STATE_SCHEDULED && status.reason() == v1::REASON_RETRY_BACKOFF));
}

std::optional<error> check_task_move(const context& on, const v1::MoveTask& command, const v1::TaskStatus& status) {
  if (auto failure = changes_version(command) ? check_pin(on, command, status) : std::nullopt) return failure;
  if (only_ends_pause(command, status) || !changes_place(command)) return std::nullopt;
  if (auto failure = check_waits(on, status)) return failure;
  if (auto failure = check_placement(on, command, status)) return failure;
  if (auto failure = check_plan_queue(on, command, status)) return failure;
  if (auto failure = check_delay(command, status)) return failure;
  return refuse_useless_call(on, type_of(on, status), describe_useless_move(on, command, status));
}

v1::Outcome apply_move_task(context& on, const v1::MoveTask& command) {
  const task_id id{command.task_id()};
  if (const auto failure = check_move(on, command)) return refuse(*failure);
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (const auto failure = check_task_move(on, command, *status)) return refuse(*failure);
  const bool has_version = changes_version(command);
  const bool is_retry = only_ends_pause(command, *status);
  if (is_retry || !changes_place(command)) {
    if (has_version) {
      change_version(on, id, *status, command.to_version());
      emit_task(on, event_name::task_moved, id, *status, {.message = hive_text(describe(command))});
    }
    v1::Outcome outcome = is_retry ? retry_parked(on, id, *status) : accept(id, *status);
    if (has_version) outcome.clear_is_replay();
    return outcome;
  }
  if (std::string useless = describe_useless_move(on, command, *status); !useless.empty()) {
    v1::Outcome outcome = accept(id, *status);
    outcome.set_is_replay(true);
    outcome.set_warning(std::move(useless));
    return outcome;
  }

  v1::TaskSpec spec = require_spec(on, id);
  const std::string queue = command.queue() == default_queue ? "" : command.queue();
  const bool has_other_queue = !command.queue().empty() && queue != spec.queue();
  if (has_other_queue) spec.set_queue(queue);
  if (command.has_priority()) spec.set_priority(command.priority());
  const std::int64_t not_before_unix_ms = command.delay_ms() == 0 ? 0 : due_after(on.now, command.delay_ms());
  if (command.has_delay_ms()) {
    spec.set_not_before_unix_ms(not_before_unix_ms);
    spec.clear_delay_ms();
  }
  if (has_other_queue) {
    if (const auto failure = check_changed_signature(on, *status, spec)) return refuse(*failure);
  }
  change_place(on, id, *status, spec, has_other_queue);
  change_spec(on, id, *status, spec);
  note_moved_run(on, command, *status);
  if (has_version) change_version(on, id, *status, command.to_version());
  emit_task(on, event_name::task_moved, id, *status, {.message = hive_text(describe(command))});
  if (command.has_delay_ms()) {
    change_start(on, id, *status, not_before_unix_ms);
    store_status(on, id, *status);
  }
  return accept(id, *status);
}

}  // namespace hive::core
