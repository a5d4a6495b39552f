// The part of task_model that says what others do to a journal: signals, approvals, cancels, retries and reruns.
#include <algorithm>
#include <utility>
#include <vector>

#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

constexpr std::int64_t undo_grace_ms = 300'000;

std::string counted_text(const model_entry_key& key) {
  return std::get<1>(key) + "#" + std::to_string(std::get<2>(key));
}

}  // namespace

// ---- signals and approvals ------------------------------------------------------------------

void task_model::deliver(std::uint64_t id, const std::string& name, const std::string& value,
                         const model_origin& origin) {
  model_journal& journal = tasks_.at(id).journal;
  const model_entry_key key = next_signal(journal, name);
  journal.exists = true;
  journal.open(key).value = value;
  journal.open(key).is_untaken = true;
  journal.open(key).origin = origin;
  if (origin.sender) {
    senders_.at(*origin.sender).task = id;
    senders_.at(*origin.sender).generation = journal.generation;
  }
  journal.open(key).is_shielded = false;  // only the wait was
  close(id, key, v1::JournalEntry::OUTCOME_COMPLETED);
  const auto is_signal = [](const model_entry_key& one) { return kind_of(one) == v1::JournalKey::KIND_SIGNAL; };
  const model_task& task = tasks_.at(id);
  if (task.reason == v1::REASON_SUSPENDED && task.messages.has_entity_state() &&
      std::ranges::any_of(journal.missing, is_signal))
    wake(id);
}

expectation task_model::signal_task(const v1::SignalTaskRequest& command) {
  if (command.has_start() || command.is_request()) return send_message(command);
  const auto id = command.unique_key().empty() ? command.task_id() : holder_of(command.unique_key());
  if (command.name().empty()) return refuse(errc::invalid_argument);
  auto* task = visible_task(id);
  if (keeper_of(command.unique_key()) != 0) return refuse(errc::failed_precondition);
  if (task == nullptr) return refuse(errc::not_found);
  model_journal& journal = task->journal;
  // An idempotency key lasts a day, which no sequence does.
  const auto sent = journal.signal_keys.find(command.idempotency_key());
  if (sent != journal.signal_keys.end())
    return sent->second == command.name() ? accept(id, true) : refuse(errc::already_exists);
  if (is_final(task->state)) return refuse(errc::failed_precondition);
  if (!command.idempotency_key().empty()) journal.signal_keys[command.idempotency_key()] = command.name();
  deliver(id, command.name(), command.value());
  return accept(id);
}

expectation task_model::approve_task(const v1::ApproveTaskRequest& command) {
  const auto id = command.task_id();
  const auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  if (is_final(task->state) || task->is_parent) return refuse(errc::failed_precondition);
  std::vector<model_entry_key> meant;
  for (const auto& [key, entry] : task->journal.entries) {
    const std::string& name = command.name();
    const bool is_named = name.empty() || name == std::get<1>(key) || name == counted_text(key);
    if (kind_of(key) == v1::JournalKey::KIND_APPROVAL && entry.is_open() && is_named) meant.push_back(key);
  }
  if (meant.size() != 1) return refuse(meant.empty() ? errc::failed_precondition : errc::invalid_argument);
  close(id, meant.front(), v1::JournalEntry::OUTCOME_COMPLETED);
  return accept(id);
}

// ---- cancels --------------------------------------------------------------------------------

bool task_model::begin_undo(std::uint64_t id, v1::TaskState state, v1::Reason reason, std::int64_t grace_ms) {
  model_task& task = tasks_.at(id);
  model_journal& journal = task.journal;
  if (!journal.is_active || task.is_cancel_requested) return false;
  const std::int64_t due = now_ + (grace_ms > 0 ? grace_ms : undo_grace_ms);
  if (journal.stop && (grace_ms == 0 || due >= journal.stop->due)) return true;
  arm(due, core::timer_kind::journal_due, id);
  if (journal.stop) {  // a second cancel can only shorten the grace period
    journal.stop->due = due;
    return true;
  }
  journal.stop = model_stop{state, reason, due};
  task.spec.clear_not_before_unix_ms();
  task.spec.clear_delay_ms();
  if (task.reason == v1::REASON_SUSPENDED) {
    spread_cancel(id);
  } else if (task.state == v1::TASK_STATE_SCHEDULED) {
    wake(id);
  }
  return true;
}

void task_model::spread_cancel(std::uint64_t id) {
  cancel_children(id);
  const model_journal& journal = tasks_.at(id).journal;
  const std::uint32_t first_number = journal.stop.value().first_number;
  const std::set<model_entry_key> awaited = journal.missing;
  for (const auto& [key, entry] : journal.entries) {
    // A call closes when its child has ended.
    if (!entry.is_open() || entry.is_shielded || (entry.has_live_child && !entry.is_detached)) continue;
    if (kind_of(key) == v1::JournalKey::KIND_STEP && entry.tries == 0 && is_held(tasks_.at(id).state)) continue;
    // Only an awaited entry can tell the function first. Closing it spreads the cancel to the others.
    if (first_number == 0 && awaited.contains(key)) return close(id, key, v1::JournalEntry::OUTCOME_CANCELED);
    const bool is_wanted = awaited.contains(key) || kind_of(key) != v1::JournalKey::KIND_SIGNAL;
    if (entry.opened_after < first_number && is_wanted) close(id, key, v1::JournalEntry::OUTCOME_CANCELED);
  }
}

void task_model::finish_undo(std::uint64_t id) {
  const model_stop stop = tasks_.at(id).journal.stop.value();
  finish(id, stop.state, stop.reason);
}

bool task_model::end_undoing(std::uint64_t id, const v1::TaskReport& report) {
  model_task& task = tasks_.at(id);
  if (!task.journal.stop || task.is_cancel_requested || task.reason == v1::REASON_TIMED_OUT) return false;
  const model_stop stop = *task.journal.stop;
  if (report.failed().is_time_over() && stop.reason == v1::REASON_TOTAL_TIMEOUT && stop.first_number == 0) {
    task.journal.failed_number = 0;
    requeue(id, v1::REASON_RESUMED);  // it has not had its chance to undo
    return true;
  }
  const bool is_too_late = report.has_completed() && stop.state == v1::TASK_STATE_FAILED;
  if (!is_too_late && !report.has_canceled()) return false;
  finish_undo(id);
  return true;
}

// ---- children -------------------------------------------------------------------------------

std::vector<std::uint64_t> task_model::children_of(std::uint64_t id) const {
  std::vector<std::uint64_t> children;
  for (const auto& [child, task] : tasks_) {
    if (task.parent.task == id && !task.parent.is_detached) children.push_back(child);
  }
  return children;
}

void task_model::cancel_children(std::uint64_t id) {
  std::vector<std::uint64_t> children = children_of(id);
  if (children.empty()) return;
  unwanted_children_[id] = std::move(children);
  arm(now_, core::timer_kind::child_sweep, id);
}

bool task_model::is_cancel_coming(std::uint64_t id) const {
  const model_parent& link = tasks_.at(id).parent;
  if (link.task == 0 || link.is_detached) return false;
  const auto found = tasks_.find(link.task);
  const auto unwanted = unwanted_children_.find(link.task);
  if (unwanted != unwanted_children_.end() && std::count(unwanted->second.begin(), unwanted->second.end(), id) != 0)
    return found == tasks_.end() || !found->second.journal.spares(id);
  if (found == tasks_.end() || is_final(found->second.state)) return false;
  const model_task& caller = found->second;
  if (caller.is_cancel_requested) return true;
  if (link.is_shielded) return false;
  if (caller.journal.is_cancel_pending()) return true;
  if (caller.journal.stop) return false;  // the child is part of the cleanup
  if (caller.plan == 0) return is_cancel_coming(link.task);
  return plans_.at(caller.plan).state == v1::PLAN_STATE_CANCELING || is_cancel_coming(caller.plan);
}

bool task_model::hold_for_cancel(std::uint64_t id) {
  model_task& task = tasks_.at(id);
  if (task.journal.is_active || !is_cancel_coming(task.plan != 0 ? task.plan : id)) return false;
  if (task.plan != 0) {
    task.state = v1::TASK_STATE_BLOCKED;
    task.reason = v1::REASON_PLAN_PAUSED;
    return true;
  }
  task.state = v1::TASK_STATE_SCHEDULED;
  task.reason = v1::REASON_PARENT_CANCELING;
  task.due = now_ + 10'000;
  arm(task.due, core::timer_kind::ready, id);
  return true;
}

void task_model::fire_child_timer(std::uint64_t id) {
  const std::vector<std::uint64_t> unwanted = std::exchange(unwanted_children_[id], {});
  for (const auto child : unwanted) {
    if (tasks_.contains(id) && tasks_.at(id).journal.spares(child)) continue;
    const model_task* const task = visible_task(child);
    if (task != nullptr && task->parent.task == id) cancel_for(child, v1::REASON_PARENT_CANCELED, 0, true);
  }
}

void task_model::end_function(std::uint64_t id) {
  model_task& task = tasks_.at(id);
  model_journal& journal = task.journal;
  if (journal.stop && journal.stop->first_number != 0) journal.failed_number = journal.stop->first_number;
  journal.stop.reset();
  journal.missing.clear();
  journal.is_active = false;
  journal.is_waking = false;
  if (journal.exists) cancel_children(id);

  const model_parent parent = std::exchange(task.parent, {});
  auto* const caller = visible_task(parent.task);
  if (caller == nullptr) return;
  const auto call = caller->journal.entries.find(parent.call);
  if (call == caller->journal.entries.end() || call->second.child != id || !call->second.is_open()) return;
  call->second.has_live_child = false;
  if (task.state == v1::TASK_STATE_COMPLETED)
    return close(parent.task, parent.call, v1::JournalEntry::OUTCOME_COMPLETED);
  if (task.state == v1::TASK_STATE_CANCELED && call->second.is_withdrawing)
    return close(parent.task, parent.call, v1::JournalEntry::OUTCOME_WITHDRAWN);
  if (task.reason != v1::REASON_PARENT_CANCELED)
    return close(parent.task, parent.call, v1::JournalEntry::OUTCOME_FAILED);
  // A child that the function ignores must not use up its cancel.
  if (!caller->journal.is_cancel_pending() || caller->journal.missing.contains(parent.call))
    close(parent.task, parent.call, v1::JournalEntry::OUTCOME_CANCELED);
}

// ---- restarts, retries and reruns -----------------------------------------------------------

void task_model::renew_journal(std::uint64_t id) {
  model_journal& journal = tasks_.at(id).journal;
  const model_journal old = std::exchange(journal, {});
  journal.exists = true;
  journal.generation = old.generation + 1;
  tasks_.at(id).run = {};
  tasks_.at(id).has_kept_units = false;
  journal.signal_keys = old.signal_keys;
  for (const auto& [key, entry] : closed_in_order(old)) {
    if (entry.is_untaken) deliver(id, std::get<1>(key), entry.value, entry.origin);
  }
  cancel_children(id);
}

void task_model::reopen_journal(std::uint64_t id) {
  model_task& task = tasks_.at(id);
  model_journal& journal = task.journal;
  if (!journal.exists) return;
  const bool has_failed = task.state == v1::TASK_STATE_FAILED || task.state == v1::TASK_STATE_CANCELED;
  if (task.attempt != 0 && (!has_failed || journal.may_have_undone())) return renew_journal(id);
  journal.failed_number = 0;
  journal.suspended_position.reset();
  journal.published_position = 0;
  // What went wrong after the function's last work is done anew, and so are the calls whose children end with it.
  std::erase_if(journal.entries, [&](const auto& one) {
    const model_entry& entry = one.second;
    if (entry.is_open()) return kind_of(one.first) == v1::JournalKey::KIND_CALL && !entry.is_detached;
    return entry.number > journal.worked_after && entry.outcome != v1::JournalEntry::OUTCOME_COMPLETED;
  });
  journal.drop_stray_sends();
  // Signals move up into the places of canceled waits, where the function will look for them.
  for (const auto& [key, entry] : closed_in_order(journal)) {
    if (kind_of(key) != v1::JournalKey::KIND_SIGNAL || entry.outcome != v1::JournalEntry::OUTCOME_COMPLETED) continue;
    journal.entries.erase(key);
    journal.entries[next_signal(journal, std::get<1>(key))] = entry;
  }
  const auto is_open = [](const auto& one) { return one.second.is_open(); };
  if (std::any_of(journal.entries.begin(), journal.entries.end(), is_open))
    arm(now_, core::timer_kind::journal_due, id);
}

expectation task_model::rerun_task(const v1::RerunTaskRequest& command) {
  const auto* earlier = visible_task(command.task_id());
  if (earlier == nullptr) return refuse(errc::not_found);
  if (earlier->is_parent || earlier->plan != 0 || !is_final(earlier->state)) return refuse(errc::failed_precondition);
  std::uint32_t before = 0;
  bool is_from_shielded = false;
  for (const auto& [key, entry] : earlier->journal.entries) {
    if (kind_of(key) != v1::JournalKey::KIND_TIMEOUT && counted_text(key) == command.from()) {
      before = entry.is_open() ? earlier->journal.last_number + 1 : entry.number;
      is_from_shielded = entry.is_shielded;
    }
  }
  if (before == 0 && !command.from().empty()) return refuse(errc::not_found);
  const auto is_earlier_cancel = [before](const auto& one) {
    return one.second.outcome == v1::JournalEntry::OUTCOME_CANCELED && one.second.number < before;
  };
  if (is_from_shielded && std::ranges::any_of(earlier->journal.entries, is_earlier_cancel))
    return refuse(errc::failed_precondition);
  if (command.dry_run()) return accept();
  v1::CreateTask create;
  v1::TaskSpec& spec = *create.mutable_spec() = earlier->spec;
  spec.clear_idempotency_key();
  spec.clear_not_before_unix_ms();
  spec.clear_delay_ms();
  bool& has_been_rerun = tasks_.at(command.task_id()).messages.has_been_rerun;
  const bool is_keeper = keeper_of(spec.unique().key()) == command.task_id();
  if (is_keeper) has_been_rerun = true;
  expectation created = create_task(create);
  if (is_keeper) has_been_rerun = created.code == errc::none;
  if (created.code != errc::none) return created;
  tasks_.at(created.id).messages.is_rerun = true;
  model_journal& journal = tasks_.at(created.id).journal;
  journal.exists = true;
  for (const auto& [key, entry] : closed_in_order(earlier->journal)) {
    if (entry.number >= before || entry.outcome == v1::JournalEntry::OUTCOME_CANCELED) break;
    if (kind_of(key) == v1::JournalKey::KIND_APPROVAL && !command.keep_approvals()) continue;
    journal.entries[key] = entry;
    journal.entries[key].origin = {{}, entry.origin.is_request};
  }
  journal.drop_stray_sends();
  for (const auto& [key, entry] : journal.entries) journal.last_number = std::max(journal.last_number, entry.number);
  journal.worked_after = journal.last_number;
  const model_run& source = earlier->run;
  if (!journal.entries.empty())
    tasks_.at(created.id).run = {source.has_new_keys, false, source.has_new_keys, source.level, {}, false};
  return created;
}

}  // namespace hive::test
