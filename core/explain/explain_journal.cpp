#include "core/explain/explain_journal.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/duration.hpp"
#include "base/time_text.hpp"
#include "core/explain/explain_asks.hpp"
#include "core/records/ask_rows.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/resolvable_steps.hpp"
#include "core/records/retry_scope.hpp"

namespace hive::core {
namespace {

constexpr std::size_t awaited_named_max = 10;
constexpr std::uint32_t plan_steps_read_max = 10'000;

/// A name as one word of a shell command: a positional argument, or the value of an option.
std::string as_shell_word(const std::string& name, bool is_positional = true) {
  constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:/#@";
  const std::string options_end = is_positional && name.starts_with('-') ? "-- " : "";
  if (name.find_first_not_of(plain) == std::string::npos) return options_end + name;
  std::string word = options_end + "'";
  for (const char letter : name) word += letter == '\'' ? std::string{"'\\''"} : std::string{letter};
  return word + "'";
}

/// "; signals that it has not taken: a, b", or nothing. They may be misspelled.
std::string name_untaken_signals(const table_reader& tables, journal_id journal) {
  std::string text;
  std::string last;
  std::size_t count = 0;
  scan_index(tables, journal, journal_part::untaken, {}, [&](std::string_view at, std::string_view) {
    const std::string name = unpack_key(at).name();
    if (std::exchange(last, name) == name) return true;
    text += count == 0 ? "; signals that it has not taken: " : ", ";
    text += ++count <= awaited_named_max ? name : "...";
    return count <= awaited_named_max;
  });
  return text;
}

/// The task that has the request of this open ask now, and its state.
std::string describe_asked(const table_reader& tables, const v1::JournalEntry& ask) {
  const auto request = read_sender(tables, request_row_of(ask));
  const task_id id{request ? request->journal.task : ask.receiver_task_id()};
  const auto status = views::read_status(tables, id.value);
  if (!request || !status) return to_string(id) + ", which is gone";
  const std::string text =
      to_string(id) + ", which is " + (status->journal().has_parking() ? "parked" : views::name_of(status->state()));
  if (is_interrupted_with_state(tables, id, *status)) return text + ": " + continue_or_reset(id);
  const bool is_untaken =
      tables.get(table::journal_index, index_row(request->journal, journal_part::untaken, request->signal()))
          .has_value();
  return text + (is_untaken && status->reason() == v1::REASON_SUSPENDED
                     ? " and does not wait for a request of this name now; see hivectl task explain " + to_string(id)
                     : "");
}

std::string describe_wait(const table_reader& tables, task_id id, const v1::JournalEntry& entry, std::int64_t now) {
  if (is_stalled_step(entry)) {
    return "an operator, because " + std::to_string(entry.timed_out_tries()) + " tries of " +
           describe_key(entry.key()) + " have timed out, and each may have had its effect";
  }
  const std::int64_t due = entry.due_unix_ms();
  const std::string until = due == 0 ? "" : " until " + format_time(due) + " (" + format_wait(due, now) + ")";
  std::string start = (entry.is_shielded() ? "the shielded " : "") + describe_key(entry.key()) + " since " +
                      format_time(entry.opened_unix_ms()) + until;
  if (is_tried_by_worker(entry))
    return "the next try of " + start + "; try " + std::to_string(entry.tries()) + " failed: " + entry.message();
  switch (entry.key().kind()) {
    case v1::JournalKey::KIND_SIGNAL:
      return start + "; send it with hivectl task signal " + to_string(id) + " " + as_shell_word(entry.key().name());
    case v1::JournalKey::KIND_APPROVAL: {
      std::string who;
      for (const std::string& approver : entry.approvers()) who += (who.empty() ? " from " : ", ") + approver;
      return start + who + (entry.prompt().empty() ? "" : ": " + entry.prompt()) +
             "; answer it with hivectl task approve " + to_string(id) + " " + as_shell_word(question_id(entry));
    }
    case v1::JournalKey::KIND_ASK:
      return start + "; it has asked " + describe_asked(tables, entry);
    case v1::JournalKey::KIND_CALL: {
      const auto child = views::read_status(tables, entry.child_task_id());
      return start + "; its child " + to_string(task_id{entry.child_task_id()}) + " is " +
             (child ? views::name_of(child->state()) : "gone") +
             (entry.is_withdrawing() ? ", and the function has canceled it" : "");
    }
    default:
      return start;
  }
}

void explain_suspension(const table_reader& tables, task_id id, const v1::TaskStatus& status, std::int64_t now,
                        v1::ExplainTaskResponse& answer) {
  const journal_id journal = journal_of(id.value, status);
  std::vector<v1::JournalEntry> named;
  std::size_t count = 0;
  scan_index(tables, journal, journal_part::open, {}, [&](std::string_view at, std::string_view mark) {
    if (read_u32(mark, 0) == status.attempt() && ++count <= awaited_named_max)
      named.push_back(require_entry(tables, journal, unpack_key(at)));
    return true;
  });
  const char* const separator = status.journal().needed() == 1 ? " or " : " and ";
  std::string names;
  answer.clear_details();
  for (const v1::JournalEntry& entry : named) {
    names += (names.empty() ? "" : separator) + describe_key(entry.key());
    answer.add_details("It waits for " + describe_wait(tables, id, entry, now) + ".");
    if (is_stalled_step(entry)) continue;
    if (entry.due_unix_ms() != 0 && (answer.due_unix_ms() == 0 || entry.due_unix_ms() < answer.due_unix_ms()))
      answer.set_due_unix_ms(entry.due_unix_ms());
  }
  constexpr std::size_t in_summary_max = 3;
  // A sender needs the names of signals, to check the spelling of its own.
  const auto is_signal = [](const v1::JournalEntry& one) { return one.key().kind() == v1::JournalKey::KIND_SIGNAL; };
  const bool has_signals = std::ranges::any_of(named, is_signal);
  if (has_signals && count > named.size()) names += separator + std::to_string(count - named.size()) + " more";
  if (!has_signals && count > in_summary_max)
    names = (status.journal().needed() == 1 ? "one of " : "") + std::to_string(count) + " entries of its journal";
  answer.set_summary("Suspended since " + format_time(status.journal().suspended_unix_ms()) + ", waiting for " + names +
                     name_untaken_signals(tables, journal) + ".");
  explain_wait_cycle(tables, id, answer);
}

/// Names the open steps that are not in a backoff. The node hears of a later try only when it has ended.
void explain_running_steps(const table_reader& tables, journal_id journal, std::int64_t now,
                           v1::ExplainTaskResponse& answer) {
  std::size_t count = 0;
  scan_index(tables, journal, journal_part::open, {}, [&](std::string_view at, std::string_view) {
    if (unpack_key(at).kind() != v1::JournalKey::KIND_STEP) return false;
    const v1::JournalEntry step = require_entry(tables, journal, unpack_key(at));
    if (step.due_unix_ms() <= now) {
      const std::int64_t age_ms = std::max<std::int64_t>(now - step.opened_unix_ms(), 0) / 1000 * 1000;
      answer.add_details("It is running " + describe_key(step.key()) + ", which began " + format_duration_ms(age_ms) +
                         " ago" + (step.tries() == 0 ? "" : ", and is at try " + std::to_string(step.tries() + 1)) +
                         ".");
    }
    return ++count < awaited_named_max;
  });
}

void explain_refused_starts(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                            v1::ExplainTaskResponse& answer) {
  if (!is_interrupted_with_state(tables, id, status)) return;
  const auto spec = views::read_spec_without_payload(tables, id.value);
  if (!spec || !spec->has_unique() || tables.get(table::unique, spec->unique().key())) return;
  if (find_interrupted_holder(tables, spec->unique().key()) != id) return;
  answer.add_details(
      "Signals with a start to its unique key are refused, because a new task would lose its state. Retry it, or purge "
      "it to start afresh.");
  if (status.run().is_guarded() || is_interrupted_entity(tables, id, status))
    answer.add_details("You can " + continue_or_reset(id) + ".");
  if (is_kept_for_key(tables, id, status)) answer.add_details("Until then, it is kept beyond its retention.");
}

void explain_messages(task_id id, const v1::TaskStatus& status, v1::ExplainTaskResponse& answer) {
  const v1::KeyedStatus& keyed = status.keyed();
  if (keyed.continues_task_id() != 0) {
    answer.add_details("It was started for the signals that " + to_string(task_id{keyed.continues_task_id()}) +
                       " had not taken when it completed.");
  } else if (keyed.is_started_by_signal()) {
    answer.add_details("A signal to its unique key started it.");
  }
  if (keyed.continued_by_task_id() != 0) {
    answer.add_details("Signals that it did not take have moved to " +
                       to_string(task_id{keyed.continued_by_task_id()}) + ".");
  }
  if (keyed.is_started_by_signal() && !keyed.has_taken_signal() && status.state() == v1::TASK_STATE_COMPLETED)
    answer.add_details("It took no signal, so those that started it were dropped. Check their names.");
  if (status.published().names() != 0) {
    answer.add_details("Published values: " + std::to_string(status.published().names()) +
                       "; read them with hivectl task published " + to_string(id) + ".");
  }
  if (status.has_stream()) {
    answer.add_details(
        "Items in its stream: " + std::to_string(status.stream().items() - status.stream().removed_items()) +
        "; read them with hivectl task stream " + to_string(id) + ".");
  }
}

std::string resolve_command(task_id run, const std::string& step) {
  return "hivectl task resolve " + to_string(run) + " --step " + as_shell_word(step, /*is_positional=*/false);
}

std::string offer_result(const std::string& what, const std::string& command) {
  return "If " + what + " had its effect, record its result with " + command + " --result JSON.";
}

/// Returns whether a retry would repeat one of the steps.
bool offer_for_journal(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                       v1::ExplainTaskResponse& answer) {
  const bool has_met_error = status.state() == v1::TASK_STATE_FAILED || status.reason() == v1::REASON_PARKED;
  bool is_repeated = false;
  for (const v1::JournalEntry& step : read_unsettled_steps(tables, id, status, {}, awaited_named_max)) {
    const bool is_completed = step.outcome() == v1::JournalEntry::OUTCOME_COMPLETED;
    if ((is_completed && !has_met_error) || check_resolvable(tables, id, status, step, /*fails=*/false)) continue;
    // With its count, the name cannot come to mean a later step.
    const std::string command = resolve_command(id, step.key().name() + "#" + std::to_string(step.key().count()));
    const std::string name = describe_key(step.key());
    answer.add_details(is_completed ? "If the result of " + name + " does not fit, correct it with " + command +
                                          " --result JSON."
                                    : offer_result(name, command));
    is_repeated = is_repeated || !is_completed;
    if (step.is_resolved() || check_resolvable(tables, id, status, step, /*fails=*/true)) continue;
    const bool rejects = has_entity_state(tables, id) && !step.has_undo();
    answer.add_details((rejects ? "To reject its message, run " : "To give it up, run ") + command +
                       " --fail MESSAGE.");
  }
  return is_repeated;
}

/// Prefers the own steps of a failed workflow, because resolving it as a whole skips the rest of it.
bool offer_for_plan(const table_reader& tables, task_id id, v1::ExplainTaskResponse& answer) {
  const std::uint32_t failed = views::read_plan_status(tables, id.value).value_or(v1::PlanStatus{}).steps_failed();
  const auto plan = views::read_plan(tables, id.value);
  if (!plan || failed == 0) return false;
  std::uint32_t offered = 0;
  for (std::uint32_t i = 0; i < std::min(plan->step_count(), plan_steps_read_max) && offered < awaited_named_max; ++i) {
    const task_id run{plan->first_step_task_id() + i};
    const auto step = views::read_status(tables, run.value);
    if (step && step->state() == v1::TASK_STATE_FAILED && step->has_journal() &&
        offer_for_journal(tables, run, *step, answer))
      ++offered;
  }
  if (offered != 0) answer.add_details("After you have resolved a step inside a workflow, retry the plan.");
  if (offered < failed) answer.add_details(offer_result("a failed step", resolve_command(id, "NAME")));
  return true;
}

/// Names the first failed child that has steps of its own, because only it can resolve them.
void point_to_failed_child(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                           v1::ExplainTaskResponse& answer) {
  const auto call = retry_scope::of(tables, id.value, status).find_removed([&](const v1::JournalEntry& one) {
    const auto child = one.child_task_id() != 0 ? views::read_status(tables, one.child_task_id()) : std::nullopt;
    return child && child->state() == v1::TASK_STATE_FAILED && (child->has_journal() || child->is_plan_parent());
  });
  if (!call) return;
  answer.add_details("The child of " + describe_key(call->key()) +
                     " has failed. Settle that first: see hivectl task explain " +
                     to_string(task_id{call->child_task_id()}) + ".");
}

/// The first step in doubt, wherever it is in the journal. An entity's belong to messages that it has finished.
std::optional<v1::JournalEntry> find_step_in_doubt(const retry_scope& scope, task_id id) {
  std::optional<v1::JournalEntry> found;
  if (has_entity_state(scope.tables, id)) return found;
  scan_closed(scope.tables, scope.journal, 0, [&](const closed_entry& one) {
    if (one.key.kind() != v1::JournalKey::KIND_STEP || one.outcome == v1::JournalEntry::OUTCOME_COMPLETED) return true;
    if (auto step = require_entry(scope.tables, scope.journal, one.key); is_in_doubt(step)) found = std::move(step);
    return !found;
  });
  return found;
}

}  // namespace

bool offer_resolutions(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                       v1::ExplainTaskResponse& answer) {
  if (status.has_journal() && offer_for_journal(tables, id, status, answer)) return true;
  if (status.state() != v1::TASK_STATE_FAILED) return false;
  if (status.is_plan_parent()) return offer_for_plan(tables, id, answer);
  if (status.has_children()) point_to_failed_child(tables, id, status, answer);
  const auto step = views::read_step(tables, status.plan_id(), status.step_index());
  if (!step || views::is_item(status) || check_resolvable(*step, status)) return false;
  answer.add_details(offer_result("this step", resolve_command(task_id{status.plan_id()}, step->name())) +
                     (status.has_journal() ? " That skips the rest of this workflow." : ""));
  return true;
}

bool may_repeat_effect(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  if (status.reason() == v1::REASON_POISON || status.reason() == v1::REASON_RUN_TIMEOUT) return true;
  return status.has_journal() && retry_scope::of(tables, id.value, status).find_removed(is_in_doubt);
}

void explain_journal(const table_reader& tables, task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                     v1::ExplainTaskResponse& answer) {
  const v1::JournalStatus& summary = status.journal();
  if (status.reason() == v1::REASON_SUSPENDED) explain_suspension(tables, id, status, now_unix_ms, answer);
  if (status.state() == v1::TASK_STATE_RUNNING && summary.open_entries() != 0)
    explain_running_steps(tables, journal_of(id.value, status), now_unix_ms, answer);
  if (summary.has_copy()) {
    answer.set_summary("Starts when the journal of the earlier task has been copied.");
    answer.clear_details();
  }
  if (summary.is_reopening()) answer.set_summary("Starts when the failed entries of its journal have been removed.");
  if (status.reason() == v1::REASON_PLAN_PARALLEL && views::is_item(status))
    answer.set_summary("Ready to continue, but its array or plan already runs as many as max_parallel allows.");
  if (summary.has_stop()) {
    const std::int64_t due = summary.stop().due_unix_ms();
    answer.add_details("It was asked to stop (" + views::name_of(summary.stop().reason()) +
                       "), and may undo its work until " + format_time(due) + " (" + format_wait(due, now_unix_ms) +
                       "). hivectl task cancel --now ends it at once.");
    if (summary.open_shielded() != 0)
      answer.add_details("Shielded entries, which go on until then: " + std::to_string(summary.open_shielded()) + ".");
  }
  if (summary.untaken_signals() != 0)
    answer.add_details("Signals that it has not taken: " + std::to_string(summary.untaken_signals()) + ".");
  explain_messages(id, status, answer);
  explain_refused_starts(tables, id, status, answer);
  if (summary.is_large()) answer.add_details("Its journal is more than half full; the function should call restart.");
  if (summary.entries() != 0 && !status.is_plan_parent()) {
    answer.add_details("Entries in its journal: " + std::to_string(summary.entries()) +
                       "; list them with hivectl task journal " + to_string(id) + ".");
  }
  if (summary.rerun_of_task_id() != 0)
    answer.add_details("It is a rerun of " + to_string(task_id{summary.rerun_of_task_id()}) + ".");
  if (status.has_parent())
    answer.add_details("It was started by " + to_string(task_id{status.parent().task_id()}) + ".");
  if (is_persistent_child(status) && status.failures() != 0)
    answer.add_details("Its parent waits for it, so errors do not use up its attempts.");
  if (status.parent().is_withdrawn() && !status.has_rerun()) {
    answer.add_details("Its parent has withdrawn the call, which cancels it.");
  } else if (status.parent().is_shielded() && !views::is_final_state(status.state())) {
    answer.add_details("It is shielded: a cancel of its parent does not reach it until the parent has ended.");
  }
}

std::string advise_on_retry(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool repeats_work) {
  if (!status.has_journal()) return {};
  if (const task_id other{read_replacement(tables, id.value, status)}; other.is_set())
    return "It cannot be retried, because " + to_string(other) + " has taken over its work.";
  const retry_scope scope = retry_scope::of(tables, id.value, status);
  if (scope.stop ? scope.stop->has_cleanup_left : status.journal().undo_entries() != 0 && scope.changes_undo())
    return "Its cleanup has not finished. hivectl task retry repeats only that, so check first whether it had its "
           "effect.";
  const auto has_child_undone = [&](const v1::JournalEntry& call) {
    const auto child = call.child_task_id() != 0 ? views::read_status(tables, call.child_task_id()) : std::nullopt;
    return child && child->state() != v1::TASK_STATE_COMPLETED && may_have_undone(child->journal());
  };
  if (scope.is_structured && status.has_children() && !may_have_undone(status.journal()) &&
      scope.find_removed(has_child_undone))
    return "A child may have undone its steps, so a retry cannot continue it. Use hivectl task rerun instead.";
  const auto step = find_step_in_doubt(scope, id);
  const std::string name = step ? describe_key(step->key()) : "";
  const std::string caution = step ? " A rerun repeats " + name + ", so check first whether that had its effect." : "";
  if (may_have_undone(status.journal()))
    return "It may have undone its steps, so a retry cannot continue it. Use hivectl task rerun instead." + caution;
  const bool can_rerun = status.plan_id() == 0 && !views::is_item(status);
  if (!step || repeats_work || !can_rerun || status.reason() != v1::REASON_HANDLER_ERROR) return {};
  return "A retry does not repeat " + name +
         ", because later work has followed it. If the run has failed because of that step, use hivectl task rerun "
         "instead." +
         caution;
}

}  // namespace hive::core
