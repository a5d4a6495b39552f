#include "core/records/resolvable_steps.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/records/interrupted_holder.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/retry_scope.hpp"

namespace hive::core {
namespace {

error cannot_resolve(std::string why) { return {errc::failed_precondition, std::move(why), {}}; }

bool is_stopped(v1::JournalEntry::Outcome outcome) {
  return outcome == v1::JournalEntry::OUTCOME_WITHDRAWN || outcome == v1::JournalEntry::OUTCOME_CANCELED;
}

bool is_unsettled(const v1::JournalEntry& step) { return !is_closed(step) || step.is_resolved() || is_in_doubt(step); }

/// Whether a replay with another outcome of this step would contradict the rest of the journal.
bool has_built_on(const retry_scope& scope, const v1::TaskStatus& status, const v1::JournalEntry& step) {
  if (is_closed(step) && !scope.reaches(step)) return true;
  if (is_stopped(step.outcome()) && !views::is_final_state(status.state())) return true;
  if (scope.stop) return !scope.stop->has_cleanup_left || (!step.is_shielded() && scope.stop->first_number != 0);
  if (views::is_final_state(status.state()))
    return may_have_undone(status.journal()) && !(scope.is_structured && step.has_undo());
  if (!is_closed(step)) return false;
  // Only the retry of an ended run removes the entries that the function has stopped since.
  bool has_stopped_work = false;
  scan_closed(scope.tables, scope.journal, step.number(), [&](const closed_entry& later) {
    has_stopped_work = is_stopped(later.outcome);
    return !has_stopped_work;
  });
  return has_stopped_work;
}

}  // namespace

bool is_in_doubt(const v1::JournalEntry& entry) {
  if (!is_stopped(entry.outcome())) return entry.outcome() == v1::JournalEntry::OUTCOME_FAILED;
  // One command both opens and closes a step that was stopped before its start.
  const bool has_begun = entry.tries() != 0 || entry.opened_unix_ms() < entry.closed_unix_ms();
  return has_begun && entry.key().kind() == v1::JournalKey::KIND_STEP && !entry.has_message_wording();
}

std::vector<v1::JournalEntry> read_unsettled_steps(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                                   std::string_view name, std::size_t count_max) {
  const retry_scope scope = retry_scope::of(tables, id.value, status);
  std::vector<v1::JournalEntry> found;
  const auto visit = [&](const v1::JournalKey& one) {
    if (found.size() == count_max) return false;
    if (one.kind() != v1::JournalKey::KIND_STEP || (!name.empty() && one.name() != name)) return true;
    v1::JournalEntry step = require_entry(tables, scope.journal, one);
    if (is_unsettled(step) && (!is_closed(step) || scope.reaches(step))) found.push_back(std::move(step));
    return true;
  };
  scan_closed(tables, scope.journal, scope.kept_number(), [&](const closed_entry& one) { return visit(one.key); });
  scan_index(tables, scope.journal, journal_part::open, {},
             [&](std::string_view at, std::string_view) { return visit(unpack_key(at)); });
  return found;
}

std::optional<error> check_resolvable(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                      const v1::JournalEntry& step, bool fails) {
  const std::string name = describe_key(step.key());
  const v1::TaskState state = status.state();
  const bool has_ended = views::is_final_state(state);
  if (state == v1::TASK_STATE_COMPLETED || state == v1::TASK_STATE_SKIPPED)
    return cannot_resolve("the task is " + views::name_of(state));
  if (const task_id other{read_replacement(tables, id.value, status)}; other.is_set())
    return cannot_resolve(to_string(other) + " has taken over the task's work");
  if (status.journal().has_copy() || status.journal().is_reopening())
    return cannot_resolve("the task's journal is being prepared for a retry or rerun: try again in a moment");
  // Hive words the failures of the steps that the node performs, and of no others.
  if (step.has_about_call() || step.has_message_wording())
    return cannot_resolve(name + " stands for a signal or a child, which cannot be resolved");
  // A worker begins a due try without asking the node. It begins none of a stalled step.
  if ((state == v1::TASK_STATE_LEASED || state == v1::TASK_STATE_RUNNING) && !is_stalled_step(step)) {
    return cannot_resolve("a worker has the task, so a try of " + name +
                          " may be running: wait until it has ended, or stop further tries with hivectl hold create "
                          "--type TYPE and hivectl worker drain " +
                          to_string(worker_id{status.worker_id()}));
  }
  if (!is_unsettled(step) || (!is_closed(step) && step.tries() == 0 && !has_ended && !status.journal().has_parking()))
    return cannot_resolve(name + " has not failed");
  if (has_built_on(retry_scope::of(tables, id.value, status), status, step))
    return cannot_resolve("later work or an undo depends on how " + name + " has ended");
  if (!fails) return std::nullopt;
  // An entity keeps the message of a failed step, unless that failure is marked as final.
  const bool is_undecided = (!has_ended && (!is_closed(step) || step.is_resolved())) || has_entity_state(tables, id);
  if (is_undecided && !(is_closed(step) && step.has_undo())) return std::nullopt;
  return cannot_resolve(name + " is no longer being tried, so it can only get a result");
}

std::string warn_of_repeated_step(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                  std::optional<std::uint32_t> rerun_from) {
  const bool has_ended_badly = status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED;
  if (!has_ended_badly || !status.has_journal()) return {};
  const retry_scope scope = retry_scope::of(tables, id.value, status);
  std::optional<v1::JournalEntry> found;
  const auto visit = [&](const v1::JournalKey& one) {
    if (found || one.kind() != v1::JournalKey::KIND_STEP) return !found;
    v1::JournalEntry step = require_entry(tables, scope.journal, one);
    // The program lets a step with several tries repeat, and an operator knows the outcome of a resolved one.
    const bool is_single = step.tries() <= (is_closed(step) ? 1U : 0U) && !step.is_resolved();
    const bool is_unknown = !step.has_message_wording() && (!is_closed(step) || is_in_doubt(step));
    if (is_single && is_unknown && (rerun_from || scope.removes(step))) found = std::move(step);
    return !found;
  };
  const std::uint32_t kept = rerun_from ? std::max(*rerun_from, 1U) - 1 : scope.kept_number();
  scan_closed(tables, scope.journal, kept, [&](const closed_entry& one) {
    return one.outcome == v1::JournalEntry::OUTCOME_COMPLETED || visit(one.key);
  });
  scan_index(tables, scope.journal, journal_part::open, key{}.u8(v1::JournalKey::KIND_STEP),
             [&](std::string_view at, std::string_view) { return visit(unpack_key(at)); });
  if (!found) return {};
  const bool is_resolvable = !check_resolvable(tables, id, status, *found, /*fails=*/false);
  return std::string{rerun_from ? "the rerun" : "the retry"} + " repeats " + describe_key(found->key()) +
         ", which may have had its effect already" +
         (is_resolvable ? ": for a step that had, use hivectl task resolve instead" : "");
}

std::optional<error> check_resolvable(const v1::PlanStep& step, const v1::TaskStatus& status) {
  const auto refusal = [&](const std::string& why) { return cannot_resolve("step " + step.name() + " " + why); };
  if (step.has_wait()) return refusal("waits for an approval, a signal or a time, which cannot be resolved");
  if (step.sub_plan() != 0) return refusal("runs a sub-plan: resolve the failed step of that plan");
  if (status.is_array()) return refusal("is an array, and ends with its items");
  if (status.state() != v1::TASK_STATE_FAILED && status.reason() != v1::REASON_RESOLVED)
    return refusal("is " + views::name_of(status.state()) + ": only a failed step can be resolved");
  if (step.is_finally() || step.takes_fingerprints() || step.ends_plan() != v1::PLAN_END_UNSPECIFIED)
    return refusal("runs again in every retry of its plan, so it cannot be resolved");
  return may_have_undone(status.journal()) ? std::optional{refusal("may have undone its work")} : std::nullopt;
}

}  // namespace hive::core
