// A new task that starts with a copy of the first part of a finished task's journal.
#include <algorithm>
#include <initializer_list>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/admission/request_advice.hpp"
#include "core/admission/wakings.hpp"
#include "core/durable/durable_rules.hpp"
#include "core/durable/entry_names.hpp"
#include "core/journal/journal.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/journal/retried_calls.hpp"
#include "core/records/resolvable_steps.hpp"
#include "core/records/retry_scope.hpp"
#include "core/records/undo_rows.hpp"
#include "core/requests/task_rules.hpp"
#include "core/runs/run_options.hpp"
#include "core/state/row_budget.hpp"
#include "core/tasks/inherited_time.hpp"
#include "core/tasks/key_terms.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr int kept_listed_max = 1'000;
constexpr std::uint32_t left_out_named_max = 20;
constexpr std::uint32_t last_entries_read_max = 1'000;
constexpr std::size_t copy_entries_max = 1'000;
constexpr std::uint64_t copy_bytes_max = 4ULL << 20;

bool is_copied(const closed_entry& entry, const v1::JournalStatus::Copy& copy) {
  return copy.keeps_approvals() || entry.key.kind() != v1::JournalKey::KIND_APPROVAL;
}

/// A call that is not copied starts another child, so the steps about the earlier child are left out too.
bool is_call_copied(const table_reader& tables, journal_id source, const v1::JournalKey& name,
                    const v1::JournalStatus::Copy& copy) {
  const auto call = read_entry(tables, source, name);
  return call && is_closed(*call) && call->number() < copy.before_number();
}

/// The entry that `text` names: NAME[#COUNT], or KIND:NAME[#COUNT].
result<v1::JournalEntry> find_named_entry(const context& on, journal_id journal, std::string_view text) {
  std::vector<v1::JournalEntry> found;
  for (int number = v1::JournalKey::KIND_STEP; number <= v1::JournalKey::Kind_MAX; ++number) {
    const auto kind = static_cast<v1::JournalKey::Kind>(number);
    const std::string prefix = kind_word(kind) + ":";
    const bool has_kind = text.starts_with(prefix);
    auto name = parse_counted_name(has_kind ? text.substr(prefix.size()) : text);
    // A timeout has the name of its signal, which is what people mean.
    if (!name || (kind == v1::JournalKey::KIND_TIMEOUT && !has_kind)) continue;
    name->set_kind(kind);
    if (name->count() == 0) name->set_count(1);
    if (auto entry = read_entry(on.tables, journal, *name)) found.push_back(*std::move(entry));
  }
  if (found.empty()) return error{errc::not_found, "the task's journal has no entry " + in_quotes(text), "from"};
  if (found.size() == 1) return found.front();
  return invalid_field("from", "several kinds of entries have this name: write " + kind_word(found[0].key().kind()) +
                                   ":" + std::string{text} + " or " + kind_word(found[1].key().kind()) + ":" +
                                   std::string{text});
}

std::optional<error> check_source(const v1::TaskStatus& status) {
  const auto refusal = [](std::string why) { return error{errc::failed_precondition, std::move(why), {}}; };
  if (status.is_plan_parent() || status.plan_id() != 0)
    return refusal("the task is a plan or a part of one: use hivectl plan rerun");
  if (status.is_array() || status.array_id() != 0) return refusal("the task is an array or an item of one: retry it");
  if (status.has_delayed_message()) return refusal("the task is a delayed message: retry it if it was not delivered");
  if (is_final(status.state())) return std::nullopt;
  return refusal("the task is " + to_string(status.state()) + ": only a finished task can be rerun");
}

/// Lists what is kept. The copy ends before a cancel, which the new task must not replay.
void list_kept(const context& on, journal_id source, v1::JournalStatus::Copy& copy, v1::Outcome& outcome) {
  scan_closed(on.tables, source, 0, [&](const closed_entry& entry) {
    if (entry.number >= copy.before_number()) return false;
    if (entry.outcome == v1::JournalEntry::OUTCOME_CANCELED) copy.set_before_number(entry.number);
    return true;
  });
  std::set<std::uint32_t> dropped_sends;
  scan_sends(on.tables, source, {}, [&](const sent_step& sent) {
    if (sent.number < copy.before_number() && !is_call_copied(on.tables, source, sent.call, copy))
      dropped_sends.insert(sent.number);
    return true;
  });
  scan_closed(on.tables, source, 0, [&](const closed_entry& entry) {
    if (entry.number >= copy.before_number()) return false;
    if (!is_copied(entry, copy) || dropped_sends.contains(entry.number)) return true;
    outcome.set_count(outcome.count() + 1);
    if (outcome.copied_size() < kept_listed_max) *outcome.add_copied() = entry.key;
    return true;
  });
}

/// Names the completed entries of these kinds that are not kept. Empty if there are none.
std::string name_left_out(const context& on, journal_id source, const v1::JournalStatus::Copy& copy,
                          std::initializer_list<v1::JournalKey::Kind> kinds) {
  std::string names;
  std::uint32_t count = 0;
  scan_closed(on.tables, source, std::max(copy.before_number(), 1U) - 1, [&](const closed_entry& entry) {
    if (std::ranges::count(kinds, entry.key.kind()) == 0 || entry.outcome != v1::JournalEntry::OUTCOME_COMPLETED)
      return true;
    if (++count > left_out_named_max) return true;
    names += (names.empty() ? "" : ", ") + describe_key(entry.key);
    if (on.tables.get(table::journal_index, index_row(source, journal_part::untaken, entry.key)))
      names += " (never taken)";
    return true;
  });
  if (count > left_out_named_max) names += " and " + std::to_string(count - left_out_named_max) + " more";
  return names;
}

/// Names the signals that the new task does not get. A dry run also names the work that is not kept.
std::string warn_of_rerun(const context& on, const v1::RerunTaskRequest& command, const v1::TaskStatus& ended,
                          const v1::JournalStatus::Copy& copy) {
  const bool is_workflow = ended.run().is_structured();
  if (!is_workflow && !has_readers(ended)) return {};
  const journal_id source = journal_of(command.task_id(), ended);
  const std::string signals = name_left_out(on, source, copy, {v1::JournalKey::KIND_SIGNAL});
  const std::string work =
      is_workflow && command.dry_run()
          ? name_left_out(on, source, copy,
                          {v1::JournalKey::KIND_STEP, v1::JournalKey::KIND_CALL, v1::JournalKey::KIND_ASK})
          : "";
  if (signals.empty()) return work.empty() ? work : "completed work would run again, with new step keys: " + work;
  std::string warning = "the new task does not get these signals and requests: " + signals +
                        ". Send them again with new idempotency keys if it needs them";
  if (command.dry_run() && ended.state() != v1::TASK_STATE_COMPLETED &&
      !check_journal_retry(on, task_id{command.task_id()}, ended))
    warning += ", or use hivectl task retry, which keeps them";
  if (work.empty()) return warning;
  return warning + ". This completed work is not kept, and runs again only if the function reaches it: " + work;
}

bool is_work(const v1::JournalKey& name) {
  return name.kind() == v1::JournalKey::KIND_STEP || name.kind() == v1::JournalKey::KIND_CALL ||
         name.kind() == v1::JournalKey::KIND_ASK;
}

/// Whether the work that is not kept may be a compensation. In a completed run, only a shield suggests that.
bool may_drop_compensation(const context& on, journal_id source, const v1::TaskStatus& ended,
                           const v1::JournalStatus::Copy& copy) {
  if (may_have_undone(ended.journal()) || read_ended_stop(on.tables, source)) return true;
  // A compensation comes last, so a long journal need not be read whole.
  const std::uint32_t last = ended.journal().last_number();
  const std::uint32_t first = std::max({copy.before_number(), last - std::min(last, last_entries_read_max), 1U});
  bool is_found = false;
  scan_closed(on.tables, source, first - 1, [&](const closed_entry& entry) {
    is_found = is_work(entry.key) && entry.outcome == v1::JournalEntry::OUTCOME_COMPLETED &&
               (ended.state() != v1::TASK_STATE_COMPLETED || require_entry(on.tables, source, entry.key).is_shielded());
    return !is_found;
  });
  return is_found;
}

/// Empty unless a workflow that may have compensated leaves work to the new task, which takes that work for done.
std::string warn_of_undone_work(const context& on, journal_id source, const v1::TaskStatus& ended,
                                const v1::JournalStatus::Copy& copy, const v1::Outcome& kept) {
  if (ended.journal().undo_entries() != 0 && std::ranges::any_of(kept.copied(), is_work))
    return "the kept steps count as done, and keep their values: if one is an id for work that was undone, a service "
           "may "
           "ignore that work as a repeat. A rerun from the beginning makes new ids";
  if (!ended.run().is_structured() || std::ranges::none_of(kept.copied(), is_work)) return {};
  if (!may_drop_compensation(on, source, ended, copy)) return {};
  return "the kept steps count as done, although the earlier task may have undone them: if it did, rerun from the "
         "first step that it undid";
}

/// Refuses a copy that has work of a block, but not the undo of that block.
std::optional<error> check_nothing_undone(const context& on, journal_id source, const v1::JournalStatus::Copy& copy) {
  std::uint32_t after = copy.before_number();
  find_undo(on.tables, source, [&](const v1::JournalEntry& undo) {
    if (!is_closed(undo) || undo.number() >= copy.before_number()) after = std::min(after, undo.undo().after_number());
    return false;
  });
  std::optional<v1::JournalKey> first;
  scan_closed(on.tables, source, after, [&](const closed_entry& entry) {
    if (entry.number >= copy.before_number()) return false;
    if (is_work(entry.key) && !require_entry(on.tables, source, entry.key).is_marker()) first = entry.key;
    return !first;
  });
  if (!first) return std::nullopt;
  return error{errc::failed_precondition,
               "the task has undone " + describe_key(*first) +
                   ", which the rerun would take for done: rerun it from the beginning, without --from",
               "from"};
}

v1::Outcome create_copy(context& on, const v1::RerunTaskRequest& command, const v1::JournalStatus::Copy& copy) {
  v1::CreateTask create;
  v1::TaskSpec& spec = *create.mutable_spec() = require_spec(on, task_id{command.task_id()});
  spec.set_idempotency_key(command.idempotency_key());
  if (spec.has_made_for()) *spec.mutable_made_for() = inherited_time(spec.made_for());
  spec.clear_not_before_unix_ms();
  spec.clear_delay_ms();
  if (spec.has_unique()) spec.mutable_unique()->set_on_conflict(v1::Unique::REJECT);
  constexpr std::uint64_t odd_factor = 0x9E3779B97F4A7C15ULL;
  create.set_content_hash(command.task_id() * odd_factor + 2ULL * copy.before_number() +
                          (copy.keeps_approvals() ? 1 : 0));
  on.made_for = spec.has_made_for() ? &spec.made_for() : nullptr;
  v1::Outcome outcome = create_task_or_rerun(on, create, task_id{command.task_id()});
  on.made_for = nullptr;
  return outcome;
}

bool is_workflow_or_its_child(const context& on, const v1::TaskStatus& status) {
  const auto parent = status.has_parent() ? load_status(on, task_id{status.parent().task_id()}) : std::nullopt;
  return status.run().is_structured() || (parent && parent->run().is_structured());
}

/// True if that was the last batch.
bool copy_batch(const open_journal& journal, journal_id source) {
  table_transaction& tables = journal.on.tables;
  v1::JournalStatus& summary = journal.summary();
  v1::JournalStatus::Copy& copy = *summary.mutable_copy();
  std::vector<closed_entry> batch;
  scan_closed(tables, source, copy.after_number(), [&](const closed_entry& entry) {
    if (entry.number >= copy.before_number()) return false;
    batch.push_back(entry);
    return batch.size() < copy_entries_max;
  });
  std::uint64_t bytes = 0;
  for (const closed_entry& closed : batch) {
    if (bytes >= copy_bytes_max || (bytes != 0 && has_copied_enough(journal.on))) return false;
    copy.set_after_number(closed.number);
    if (!is_copied(closed, copy)) continue;
    v1::JournalEntry entry = require_entry(tables, source, closed.key);
    if (entry.has_about_call() && !is_call_copied(tables, source, entry.about_call(), copy)) continue;
    entry.set_is_copied(true);
    entry.clear_origin();  // its sender deals with the earlier task
    bytes += size_of(entry);
    write_entry(journal, entry, nullptr);
    summary.set_last_number(entry.number());
    summary.set_worked_after_number(entry.number());
    if (closed.key.kind() != v1::JournalKey::KIND_SIGNAL) continue;
    const key untaken = index_row(source, journal_part::untaken, closed.key);
    index_signal(journal, entry, tables.get(table::journal_index, untaken).has_value());
  }
  return batch.size() < copy_entries_max;
}

}  // namespace

void continue_copy(const open_journal& journal) {
  context& on = journal.on;
  v1::TaskStatus& status = journal.status;
  const journal_id source{status.journal().rerun_of_task_id(), status.journal().copy().generation()};
  const auto earlier = load_status(on, task_id{source.task});
  if (!earlier || !is_final(earlier->state()) || earlier->journal().generation() != source.generation) {
    return finish_task(on, journal.id, status,
                       {v1::TASK_STATE_FAILED, v1::REASON_COPYING_JOURNAL,
                        hive_text("the earlier task was purged or retried while its journal was being copied")});
  }
  const bool is_blocked = status.state() == v1::TASK_STATE_BLOCKED;
  if (!must_postpone_copy(on) && copy_batch(journal, source)) {
    journal.summary().clear_copy();
    if (is_blocked) return make_ready(on, journal.id, status, v1::REASON_WAITS_FOR_WORKER);
  } else {
    arm_timer(on, postponed_until(on), timer_kind::journal_due, journal.id.value);
    if (!is_blocked) {
      transition(on, journal.id, status, v1::TASK_STATE_BLOCKED, v1::REASON_COPYING_JOURNAL);
      emit_task(on, event_name::task_blocked, journal.id, status);
    }
  }
  store_status(on, journal.id, status);
}

v1::Outcome apply_rerun_task(context& on, const v1::RerunTaskRequest& command) {
  const task_id earlier{command.task_id()};
  const auto ended = load_visible_status(on, earlier);
  if (!ended) return refuse(no_such_task(earlier));
  if (const auto failure = check_source(*ended)) return refuse(*failure);
  const journal_id source = journal_of(earlier.value, *ended);
  v1::JournalStatus::Copy copy;
  copy.set_generation(source.generation);
  copy.set_keeps_approvals(command.keep_approvals());
  bool is_from_shielded = false;
  if (!command.from().empty()) {
    const auto first = find_named_entry(on, source, command.from());
    if (!first) return refuse(first.failure());
    copy.set_before_number(is_closed(*first) ? first->number() : ended->journal().last_number() + 1);
    is_from_shielded = first->is_shielded();
  }
  const std::uint32_t from_number = copy.before_number();
  v1::Outcome outcome;
  list_kept(on, source, copy, outcome);
  if (is_from_shielded && copy.before_number() != from_number) {
    return refuse(errc::failed_precondition,
                  "this entry follows the task's cancel, and a rerun would continue as if it had not been canceled: "
                  "use hivectl task retry to repeat a workflow's failed cleanup",
                  "from");
  }
  if (const auto undone = check_nothing_undone(on, source, copy)) return refuse(*undone);
  outcome.set_warning(warn_of_rerun(on, command, *ended, copy));
  add_warning(outcome, warn_of_undone_work(on, source, *ended, copy, outcome));
  add_warning(outcome, warn_of_repeated_step(on.tables, earlier, *ended, copy.before_number()));
  if (command.dry_run()) return outcome;

  v1::Outcome created = create_copy(on, command, copy);
  if (!is_ok(created.status())) return created;
  if (!created.warning().empty()) add_warning(created, outcome.warning());
  outcome.MergeFrom(created);
  if (created.is_replay()) return outcome;
  const task_id id{created.id()};
  if (is_workflow_or_its_child(on, *ended)) mark_replaced(on, earlier, id);
  v1::TaskStatus status = load_status(on, id).value();
  status.mutable_journal()->set_rerun_of_task_id(earlier.value);
  *status.mutable_journal()->mutable_copy() = copy;
  if (outcome.count() != 0) inherit_journal_kind(*ended, status);
  sign_queued_run(on, id, status);
  continue_copy({on, id, status});
  outcome.set_state(status.state());
  return outcome;
}

}  // namespace hive::core
