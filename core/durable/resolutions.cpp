// An operator sets the outcome of a step, and its run continues as after a retry.
#include <optional>
#include <string>
#include <vector>

#include "base/json_scanner.hpp"
#include "core/durable/durable_rules.hpp"
#include "core/durable/entry_names.hpp"
#include "core/journal/failing_entries.hpp"
#include "core/records/resolvable_steps.hpp"
#include "core/records/retry_scope.hpp"
#include "core/records/undo_rows.hpp"
#include "core/requests/item_retry.hpp"
#include "core/requests/plan_resolution.hpp"
#include "core/tasks/lost_work.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/task_transitions.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

std::optional<error> check_resolution(const context& on, const v1::ResolveStepRequest& command) {
  if (command.step().empty()) return invalid("step", "is required");
  if (command.result().empty() == command.fail().empty())
    return invalid_field("result", "give either a result, or a message to fail the step with");
  if (command.result().empty()) return std::nullopt;
  if (auto failure = check_entry_value(on, command.result(), "result")) return failure;
  const auto checked = check_json(command.result());
  return checked ? std::nullopt : std::optional{invalid("result", checked.failure().message)};
}

/// The step that `text` means. Without a count, that is the only unsettled one of its name, or else the last.
result<v1::JournalEntry> find_step_to_resolve(const open_journal& journal, const std::string& text) {
  auto wanted = parse_counted_name(text);
  if (!wanted || wanted->name().empty()) return invalid("step", "must be NAME or NAME#COUNT");
  wanted->set_kind(v1::JournalKey::KIND_STEP);
  if (wanted->count() == 0) {
    const auto found = read_unsettled_steps(journal.on.tables, journal.id, journal.status, wanted->name(), 2);
    if (found.size() == 1) return found.front();
    const auto with_count = [&](const v1::JournalEntry& one) { return text + "#" + std::to_string(one.key().count()); };
    if (!found.empty())
      return invalid_field("step", "this could mean " + with_count(found[0]) + " or " + with_count(found[1]));
    scan_closed(journal.on.tables, journal.name(), 0, [&](const closed_entry& one) {
      if (one.key.kind() == wanted->kind() && one.key.name() == text) *wanted = one.key;
      return true;
    });
  }
  if (const auto step = journal.find(*wanted)) return *step;
  return error{
      errc::not_found,
      "the task's journal has no step " + in_quotes(text) + "; an approval, a signal or a child cannot be resolved",
      "step"};
}

/// An entry like that of a worker's last try, so that every released worker can replay it.
v1::JournalEntry resolved_entry(const open_journal& journal, v1::JournalEntry step,
                                const v1::ResolveStepRequest& command) {
  step.set_outcome(command.fail().empty() ? v1::JournalEntry::OUTCOME_COMPLETED : v1::JournalEntry::OUTCOME_FAILED);
  step.set_is_resolved(true);
  step.set_by(std::string{journal.on.by});
  step.set_attempt(journal.status.attempt());
  step.set_closed_unix_ms(journal.on.now);
  step.clear_worker_id();
  step.clear_due_unix_ms();
  step.clear_error();
  step.clear_error_fields();
  step.set_value(command.result());
  set_message(journal.on, step, user_text(command.fail()));
  if (command.fail().empty()) return step;
  step.mutable_error()->set_type("Resolved");
  step.set_error_fields(R"({"is_final":true})");  // an entity then rejects its message, instead of keeping it
  return step;
}

/// The step keeps its number, so a replay is that of a run in which it has always ended this way.
void replace_outcome(const open_journal& journal, const v1::JournalEntry& before, const v1::JournalEntry& step) {
  if (before.number() <= journal.summary().worked_after_number()) note_repeated_undo(journal, before.number());
  if (is_failed_undo(before) && journal.status.lost_work().reason() == v1::REASON_CLEANUP_FAILED)
    forget_lost_work(journal.on, journal.id, journal.status, 1);
  erase_entry(journal, before);
  write_entry(journal, step, nullptr);
  emit_recorded(journal, step);
  journal.summary().clear_suspended_position();
  if (journal.status.has_published()) journal.status.mutable_published()->clear_position();
}

/// Retries a run that has ended and is stored. Returns why it has not, if so. A retry must not repeat other work that
/// may have had its effect.
std::string continue_ended_run(const open_journal& journal) {
  const retry_scope scope = retry_scope::of(journal.on.tables, journal.id.value, journal.status);
  const std::string retry = "hivectl task retry " + to_string(journal.id);
  auto other = scope.find_removed(is_in_doubt);
  for (const v1::JournalEntry& stalled : read_stalled_steps(journal, 1)) other = stalled;
  if (other) {
    const bool is_stopped = is_closed(*other) && other->outcome() != v1::JournalEntry::OUTCOME_FAILED;
    return describe_key(other->key()) + (is_stopped ? " was stopped, and may have had its effect" : " has failed too") +
           "; settle that, or run it again with " + retry;
  }
  if (journal.status.state() == v1::TASK_STATE_CANCELED && !scope.stop) return "it was canceled; use " + retry;
  v1::RetryTask command;
  command.set_task_id(journal.id.value);
  return apply_retry(journal.on, command).status().message();
}

v1::Outcome resolve_journal_step(const open_journal& journal, const v1::ResolveStepRequest& command) {
  context& on = journal.on;
  v1::TaskStatus& status = journal.status;
  const result<v1::JournalEntry> before = find_step_to_resolve(journal, command.step());
  if (!before) return refuse(before.failure());
  const bool fails = !command.fail().empty();
  if (const auto refused = check_resolvable(on.tables, journal.id, status, *before, fails)) return refuse(*refused);
  if (const auto full = check_journal_room(status, 0, command.result().size())) return refuse(*full);

  v1::JournalEntry step = resolved_entry(journal, *before, command);
  emit_task(on, event_name::task_resolved, journal.id, status,
            {.message = user_text(describe_key(step.key()) + (fails ? " failed" : " completed"))});
  if (is_closed(*before)) {
    replace_outcome(journal, *before, step);
  } else {
    close_entry(journal, step, step.outcome(), &*before);
  }
  // The function must see the outcome now, even if it also waits for other entries.
  if (is_suspended(status)) wake(journal);
  if (status.reason() == v1::REASON_PARKED) make_ready(on, journal.id, status, v1::REASON_RETRIED_BY_CLIENT);
  store_status(on, journal.id, status);
  const std::string obstacle = is_final(status.state()) ? continue_ended_run(journal) : "";
  v1::Outcome outcome = accept(journal.id, load_status(on, journal.id).value());
  if (!obstacle.empty()) outcome.set_warning("the run has not continued: " + obstacle);
  *outcome.mutable_journal()->mutable_entry()->mutable_key() = step.key();
  return outcome;
}

}  // namespace

v1::Outcome apply_resolve_step(context& on, const v1::ResolveStepRequest& command) {
  if (const auto failure = check_resolution(on, command)) return refuse(*failure);
  const task_id id{command.task_id()};
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (status->is_plan_parent()) return resolve_plan_step(on, *status, command);
  if (status->has_journal()) return resolve_journal_step({on, id, *status}, command);
  return refuse(errc::failed_precondition,
                status->plan_id() != 0
                    ? "the task has no steps: name its plan, " + to_string(plan_id{status->plan_id()})
                    : "the task has no steps: only those of a workflow or plan can be resolved");
}

}  // namespace hive::core
