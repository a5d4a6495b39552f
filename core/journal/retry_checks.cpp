// Whether a client's retry can continue a journal.
#include <optional>
#include <string>
#include <utility>

#include "core/journal/journal.hpp"
#include "core/journal/retried_calls.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/retry_scope.hpp"
#include "core/records/undo_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tasks/task_rows.hpp"

namespace hive::core {
namespace {

error retry_refusal(std::string why) { return {errc::failed_precondition, std::move(why), {}}; }

std::string rerun_advice(task_id id, const v1::TaskStatus& status, const std::string& from) {
  if (status.run().is_structured() && status.plan_id() != 0) return "use hivectl plan rerun instead";
  if (is_item(status)) return "submit the item again instead";
  // An id that was recorded before an undone step names work that no longer stands.
  return "use hivectl task rerun " + to_string(id) + (status.journal().undo_entries() != 0 ? "" : " --from " + from) +
         " instead";
}

/// The first step about a child that a retry would replace, if the function has recorded work after it.
std::optional<sent_step> find_send_in_use(const context& on, const retry_scope& scope) {
  std::optional<sent_step> found;
  scan_sends(scope.tables, scope.journal, {}, [&](const sent_step& sent) {
    if (sent.number > scope.worked_after_number) return true;
    const auto call = read_entry(scope.tables, scope.journal, sent.call);
    if (call && scope.removes(*call) && fate_of_call(on, *call) == call_fate::new_child) found = sent;
    return !found;
  });
  return found;
}

/// Names the first entry that the function asked for after this failure, if it is within a page's worth of entries.
std::string name_next_entry(const retry_scope& scope, std::uint32_t failed_number) {
  std::string name;
  std::uint64_t bytes = 0;
  scan_closed(scope.tables, scope.journal, failed_number, [&](const closed_entry& closed) {
    const v1::JournalEntry entry = require_entry(scope.tables, scope.journal, closed.key);
    if (entry.position() >= failed_number && closed.outcome != v1::JournalEntry::OUTCOME_WITHDRAWN)
      name = " with " + describe_key(closed.key);
    bytes += entry_overhead_bytes + size_of(entry);
    return name.empty() && bytes < journal_page_bytes;
  });
  return name;
}

error undone_refusal(task_id id, const v1::TaskStatus& status) {
  return retry_refusal("the function went on after it failed or was canceled, and may have undone earlier steps: " +
                       rerun_advice(id, status, "NAME"));
}

/// `rerun` is the advice to rerun the parent, if that is possible.
error child_refusal(const context& on, const v1::JournalEntry& call, const std::string& rerun) {
  const task_id id{call.child_task_id()};
  const std::string subject = to_string(id) + ", the child of " + describe_key(call.key()) + ", ";
  const call_fate fate = fate_of_call(on, call);
  if (fate == call_fate::child_is_live) return retry_refusal(subject + "has not ended: retry this run when it has");
  const auto child = load_visible_status(on, id);
  const auto without_retry = [&](const std::string& why) {
    return retry_refusal(subject + why + ", and a new child could repeat its work" +
                         (rerun.empty() ? "" : ": " + rerun));
  };
  if (!child) return without_retry("was purged");
  if (const task_id other{read_replacement(on.tables, id.value, *child)}; other.is_set())
    return without_retry("was rerun as " + to_string(other));
  if (fate == call_fate::child_is_lost) return without_retry("has a result that does not fit into the journal");
  if (may_have_undone(child->journal())) return without_retry("went on after its failure or cancel");
  const std::string name = child->is_plan_parent() ? to_string(plan_id{id.value}) : to_string(id);
  return retry_refusal(subject + "has begun work that a new child could repeat: retry " + name +
                       " first, and then this run, which takes its result" + (rerun.empty() ? "" : "; or " + rerun));
}

std::optional<error> check_not_replaced(const context& on, task_id id, const v1::TaskStatus& status) {
  const v1::ParentLink& link = status.parent();
  if (const task_id other{read_replacement(on.tables, id.value, status)}; other.is_set()) {
    const std::string what =
        other.value == link.task_id()
            ? "a retry of its parent " + to_string(other) + " has replaced " + to_string(id)
            : (status.is_plan_parent() ? "the plan was rerun as " : "the task was rerun as ") + to_string(other);
    return retry_refusal(what + ", so its work could be done twice: continue with " + to_string(other));
  }
  const auto parent = link.name().empty() ? std::nullopt : load_status(on, task_id{link.task_id()});
  if (!parent || !parent->run().is_structured() || parent->journal().generation() != link.generation())
    return std::nullopt;
  const task_id rerun{read_replacement(on.tables, link.task_id(), *parent)};
  if (!rerun.is_set()) return std::nullopt;
  const auto call =
      read_entry(on.tables, {rerun.value, 0}, make_journal_key(v1::JournalKey::KIND_CALL, link.name(), link.count()));
  if (call && call->child_task_id() == id.value) return std::nullopt;
  return retry_refusal("its parent was rerun as " + to_string(rerun) + ", which starts a child of its own");
}

/// Whether a step above this one is retrying its sub-plan by its own policy. A client's retry clears its failures.
bool is_in_retried_sub_plan(const context& on, v1::TaskStatus status) {
  while (const auto plan = views::read_plan(on.tables, status.plan_id())) {
    status = load_status(on, task_id{plan->parent_step_id()}).value_or(v1::TaskStatus{});
    if (status.failures() != 0) return true;
  }
  return false;
}

std::optional<error> check_unknown_outcomes(const context& on, const retry_scope& scope, const v1::TaskStatus& status) {
  if (!status.run().is_guarded() || !is_in_retried_sub_plan(on, status)) return std::nullopt;
  const auto step =
      scope.find_removed([](const v1::JournalEntry& one) { return one.error().type() == "OutcomeUnknown"; });
  if (!step) return std::nullopt;
  return retry_refusal(describe_key(step->key()) +
                       " may have had its effect: check that, and then retry the outermost plan");
}

}  // namespace

std::optional<error> check_workflow_retry(const context& on, task_id id, const v1::TaskStatus& status) {
  const retry_scope scope = retry_scope::of(on.tables, id.value, status);
  if (scope.stop && !scope.stop->has_cleanup_left) return undone_refusal(id, status);
  if (auto unknown = check_unknown_outcomes(on, scope, status)) return unknown;
  const bool repeats_undo = status.journal().undo_entries() != 0 && scope.changes_undo();
  if (!scope.stop && !repeats_undo && may_have_undone(status.journal())) {
    if (status.journal().has_raised_after_undo()) return undone_refusal(id, status);
    return retry_refusal("the function went on" + name_next_entry(scope, status.journal().failed_number()) +
                         " after it failed, and may have undone earlier steps: " + rerun_advice(id, status, "NAME"));
  }
  const auto is_obstacle = [&on](const v1::JournalEntry& entry) { return prevents_retry(fate_of_call(on, entry)); };
  if (const auto call = status.has_children() ? scope.find_removed(is_obstacle) : std::nullopt)
    return child_refusal(on, *call, scope.stop ? "" : rerun_advice(id, status, "call:" + counted_name(call->key())));
  // A workflow would take the later entries for changed code, and could never continue.
  const auto sent = find_send_in_use(on, scope);
  if (!sent) return std::nullopt;
  return retry_refusal("a retry would replace the child of " + describe_key(sent->call) +
                       ", but the function went on after " + describe_key(sent->step) + ": " +
                       rerun_advice(id, status, "step:" + counted_name(sent->step)));
}

std::optional<error> check_journal_retry(const context& on, task_id id, const v1::TaskStatus& status) {
  const task_id owner = is_item(status) ? task_id{read_array(on.tables, status.array_id()).task_id()} : id;
  if (auto replaced = check_not_replaced(on, owner, owner == id ? status : load_status(on, owner).value()))
    return replaced;
  if (status.run().is_structured()) return check_workflow_retry(on, id, status);
  // An item starts over instead.
  return may_have_undone(status.journal()) && !is_item(status) ? std::optional{undone_refusal(id, status)}
                                                               : std::nullopt;
}

}  // namespace hive::core
