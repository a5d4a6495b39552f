#include "core/durable/calls.hpp"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text.hpp"
#include "core/children/children.hpp"
#include "core/definitions/definitions.hpp"
#include "core/definitions/refusals.hpp"
#include "core/journal/call_results.hpp"
#include "core/journal/failing_entries.hpp"
#include "core/listing/scope_view.hpp"
#include "core/records/run_kinds.hpp"
#include "core/requests/task_rules.hpp"
#include "core/runs/run_options.hpp"
#include "core/runs/seeds.hpp"
#include "core/state/task_at_work.hpp"
#include "core/state/within_scope.hpp"
#include "core/tasks/parked_index.hpp"

namespace hive::core {
namespace {

result<v1::DefinitionCall> definition_of(const v1::JournalRecord::Call& call) {
  const std::string_view text = call.definition();
  const std::string_view name = text.substr(0, text.find('@'));
  v1::DefinitionCall wanted;
  wanted.set_name(std::string{name});
  wanted.set_arguments(call.arguments());
  if (name.size() != text.size()) {
    const auto version = parse_number<std::uint32_t>(text.substr(name.size() + 1));
    if (!version) return error{errc::invalid_argument, "must be NAME or NAME@VERSION", "call.definition"};
    wanted.set_version(*version);
  }
  return wanted;
}

result<v1::CreatePlan> plan_of_call(context& on, const v1::JournalRecord::Call& call) {
  const auto wanted = definition_of(call);
  if (!wanted) return wanted.failure();
  auto plan = plan_of_definition(on, *wanted);
  if (plan) plan->mutable_begin()->mutable_parent_spec()->MergeFrom(call.task());
  return plan;
}

result<task_id> start_called(const open_journal& journal, const v1::Command& command) {
  if (!is_ok(command.child_refusal())) return to_error(command.child_refusal());
  const v1::JournalRecord& record = command.report().record();
  const v1::JournalRecord::Call& call = record.call();
  context& on = journal.on;
  const v1::CreatePlan* plan = command.has_child_plan() ? &command.child_plan() : nullptr;
  v1::CreatePlan defined;
  if (!call.definition().empty()) {
    auto found = plan_of_call(on, call);
    if (!found) return found.failure();
    defined = *std::move(found);
    plan = &defined;
  }
  if (call.has_plan() && plan == nullptr)
    return error{errc::invalid_argument, "the plan has not been validated", "call.plan"};
  v1::ParentLink link;
  link.set_task_id(journal.id.value);
  link.set_name(record.key().name());
  link.set_count(record.key().count());
  link.set_generation(journal.name().generation);
  link.set_is_detached(call.is_detached());
  link.set_is_shielded(record.is_shielded());
  link.set_is_persistent(call.is_persistent() && !call.is_detached() && plan == nullptr && !call.task().has_fan_out());
  if (link.is_persistent()) require_journal_level(journal.status, guarded_journal_level);
  *link.mutable_called_by() = calling_worker_of(on, command);
  const auto of_plan = find_enclosing_scope(on.tables, journal.status);
  const auto scope = narrow_scope(on, of_plan ? &*of_plan : nullptr);
  if (!scope) return scope.failure();
  const within_scope of_call{on, *scope};
  store_status(on, journal.id, journal.status);
  const seeding seeds{on, child_seed(journal.status, record)};
  auto child = start_child(on, {call.task(), plan, link, call.has_priority()});
  journal.status = load_status(on, journal.id).value();
  return child;
}

/// The open call that waits for this child. After a retry or restart of the parent, there may be none.
std::optional<v1::JournalEntry> find_call(const open_journal& parent, task_id child, const v1::ParentLink& link) {
  if (parent.name().generation != link.generation()) return std::nullopt;
  auto call = parent.find(make_journal_key(v1::JournalKey::KIND_CALL, link.name(), link.count()));
  if (call && (is_closed(*call) || !has_live_child(*call) || call->child_task_id() != child.value)) call.reset();
  return call;
}

/// Whether a suspended function has yet to see a closed entry. Its own steps and markers do not count.
bool has_unseen_entry(const open_journal& journal) {
  bool is_found = false;
  const std::uint32_t seen = std::max(journal.status.journal().first_new_number(), 1U) - 1;
  scan_closed(journal.on.tables, journal.name(), seen, [&](const closed_entry& one) {
    is_found = one.key.kind() != v1::JournalKey::KIND_STEP || one.outcome != v1::JournalEntry::OUTCOME_COMPLETED;
    return !is_found;
  });
  return is_found;
}

}  // namespace

v1::CallingWorker calling_worker_of(const context& on, const v1::Command& command) {
  v1::CallingWorker caller;
  caller.set_worker_id(command.reporting_worker_id());
  caller.set_identity(command.by());
  if (const auto found = on.state.workers.find(caller.worker_id()); found != on.state.workers.end())
    caller.set_worker_name(found->second.record.spec().name());
  return caller;
}

std::optional<error> find_refused_definition(const open_journal& journal, const v1::Command& command) {
  const v1::JournalRecord& record = command.report().record();
  const context& on = journal.on;
  if ((record.call().definition().empty() && !command.has_child_plan()) || journal.find(record.key()))
    return std::nullopt;
  if (command.has_child_plan()) return find_refusal(on.tables, command.child_plan().begin(), on.state.limits);
  const auto wanted = definition_of(record.call());
  return wanted ? find_refusal(on.tables, *wanted, on.state.limits) : std::nullopt;
}

void open_call(const open_journal& journal, const v1::Command& command, v1::JournalEntry& entry) {
  const v1::JournalRecord::Call& call = command.report().record().call();
  entry.set_is_detached(call.is_detached());
  entry.set_is_plan(call.has_plan() || !call.definition().empty());
  const result<task_id> child = start_called(journal, command);
  if (!child) {
    set_message(journal.on, entry, hive_text(child.failure()));
    return close_entry(journal, entry, v1::JournalEntry::OUTCOME_FAILED, nullptr);
  }
  entry.set_child_task_id(child->value);
  if (entry.is_plan()) {  // one that needs no worker may have ended already
    const v1::TaskStatus started = load_status(journal.on, *child).value();
    if (is_final(started.state())) return close_call(journal, entry, started, nullptr);
  }
  write_entry(journal, entry, nullptr);
  emit_recorded(journal, entry);
}

void withdraw_call(const open_journal& journal, const v1::JournalEntry& before) {
  if (before.is_withdrawing()) return;
  context& on = journal.on;
  v1::JournalEntry entry = before;
  entry.set_is_withdrawing(true);
  write_entry(journal, entry, &before);
  store_status(on, journal.id, journal.status);

  const task_id child{entry.child_task_id()};
  const working_on canceled{on, child};
  v1::TaskStatus status = load_status(on, child).value();
  status.mutable_parent()->set_is_withdrawn(true);
  store_status(on, child, status);
  const stored_text why = hive_text("its parent " + to_string(journal.id) + " canceled it", "withdrawn");
  cancel_task_for(on, child, {v1::TASK_STATE_CANCELED, v1::REASON_PARENT_CANCELED, why});
  journal.status = load_status(on, journal.id).value();
}

void park_caller(context& on, task_id child, const v1::TaskStatus& failing) {
  const task_id parent{failing.parent().task_id()};
  auto status = load_status(on, parent);
  if (!status || !status->journal().is_active()) return;
  const open_journal journal{on, parent, *status};
  const auto before = find_call(journal, child, failing.parent());
  if (!before) return;
  v1::JournalEntry entry = *before;
  if (!entry.is_persistent()) entry.set_attempt(status->attempt());  // every later attempt sees that it is parked
  entry.set_is_persistent(true);
  entry.set_tries(failing.failures());
  set_message(on, entry, reason_text_of(failing));
  const bool was_awaited = is_awaited(journal, entry.key());
  write_entry(journal, entry, &*before);
  if (was_awaited) mark_awaited(journal, entry.key());
  // A bug, or a wait for an operator, matters more.
  if (!status->journal().has_parking() || is_parked_for(*status, parking_status::CAUSE_STEP)) {
    note_failed_try(journal, entry);
    park_for_entry(journal, entry);
  }
  // Only its worker knows whether a failed sibling ends the child. It need not look again until something has closed.
  if (is_suspended(*status) && (entry.attempt() == status->attempt() || has_unseen_entry(journal))) wake(journal);
  store_status(on, parent, *status);
}

void end_call(context& on, task_id child, const v1::TaskStatus& ended) {
  const task_id parent{ended.parent().task_id()};
  auto status = load_status(on, parent);
  if (!status) return;
  const open_journal journal{on, parent, *status};
  const auto before = find_call(journal, child, ended.parent());
  if (!before) return;
  v1::JournalEntry entry = *before;
  close_call(journal, entry, ended, &*before);
  store_status(on, parent, *status);
}

}  // namespace hive::core
