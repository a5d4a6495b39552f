#include "core/requests/unique_claims.hpp"

#include "core/admission/array_record.hpp"
#include "core/admission/request_advice.hpp"
#include "core/journal/journal.hpp"
#include "core/listing/scope_view.hpp"
#include "core/plans/plan_line.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/record_reader.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/predecessor.hpp"
#include "core/tasks/replaced_tasks.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// The task is canceled. Answers who has to end before another one may take its place; not set: nobody.
task_id make_way(context& on, task_id id, v1::TaskStatus& status) {
  const stored_text text = hive_text("a newer task took its unique key");
  const task_id before{status.after_task_id()};
  mark_replaced(on, id);
  if (status.is_plan_parent()) {
    cancel_plan_of_parent(on, id, v1::REASON_CANCELED_BY_CLIENT, text);
  } else if (begin_undo(on, id, status, {v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT, text})) {
    // The new task starts when the function has undone its work.
  } else if (is_held(status.state())) {
    request_cancel(on, id, status, v1::REASON_CANCELED_BY_CLIENT, text);
  } else {
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT, text});
  }
  if (is_predecessor(on, before, id)) return before;
  const auto now = load_status(on, id);
  return now && !is_final(now->state()) ? id : task_id{};
}

/// Whether a new task takes the key and starts behind the holder, because the holder will not do its work and is about
/// to release the key.
bool starts_behind(const context& on, const v1::Unique& unique, task_id holder, const v1::TaskStatus& status) {
  return unique.on_conflict() != v1::Unique::REJECT && status.unique_while() != v1::Unique::ALWAYS &&
         is_being_stopped(on, holder, status);
}

/// Whether the task is a child that is canceled with its parent.
bool ends_with_parent(const context& on, task_id id, const v1::TaskStatus& status) {
  return status.has_parent() && on.tables.get(table::child, child_row(status.parent().task_id(), id.value));
}

/// Whether a new task lines up behind the waiting holder of a serial key, instead of merging into it. A call needs a
/// child of its own, and nobody else can rely on a child that its parent may cancel.
bool cannot_merge(const context& on, const v1::Unique& unique, task_id holder, const v1::TaskStatus& status) {
  return unique.on_conflict() == v1::Unique::RETURN && waits_for_task(on, unique, holder, status) &&
         (on.called_by != nullptr || ends_with_parent(on, holder, status));
}

/// Empty unless the holder is canceled with its parent.
std::string warn_of_holder_parent(const context& on, task_id holder, const v1::TaskStatus& status) {
  if (!ends_with_parent(on, holder, status)) return {};
  return "the unique key belongs to " + to_string(holder) + ", a child that is canceled if the workflow " +
         to_string(task_id{status.parent().task_id()}) + " ends first; detach the child, or give it another key";
}

/// Empty unless the holder of the spec's unique key has another type.
std::string warn_of_holder(const context& on, const v1::TaskSpec& spec, task_id holder, const v1::TaskStatus& status) {
  if (type_of(on, status) == spec.type()) return {};
  return "the unique key " + in_quotes(spec.unique().key()) + " belongs to " + to_string(holder) +
         ", which has the type " + in_quotes(type_of(on, status)) + ", not " + in_quotes(spec.type()) +
         "; give each type its own keys";
}

/// Empty unless the holder waits in another queue than the spec names, which may have no workers any more.
std::string warn_of_holder_queue(const context& on, const v1::TaskSpec& spec, task_id holder,
                                 const v1::TaskStatus& status) {
  if (status.state() != v1::TASK_STATE_QUEUED) return {};
  const auto named = [](const std::string& queue) {
    return in_quotes(queue.empty() ? default_queue : std::string_view{queue});
  };
  const std::string& queue = on.state.signatures.at(status.signature_id()).record.queue();
  if (queue_row(queue) == queue_row(spec.queue())) return {};
  return "the unique key " + in_quotes(spec.unique().key()) + " belongs to " + to_string(holder) +
         ", which waits in the queue " + named(queue) + ", not " + named(spec.queue()) +
         "; if no worker takes it there, move it with hivectl task move";
}

/// The refusal for a new task that would take the key from `owner`, if that is a guarded entity.
std::optional<v1::Outcome> keep_key_for_entity(const context& on, const std::string& unique_key, task_id owner) {
  const auto status = owner.is_set() ? load_status(on, owner) : std::nullopt;
  if (!status || !is_guarded_entity(on.tables, owner, *status)) return std::nullopt;
  if (const auto foreign = check_key_holder(on.tables, on.scope, owner.value, unique_key, "spec.unique.key"))
    return refuse(*foreign);
  return refuse(errc::already_exists,
                "the unique key " + in_quotes(unique_key) + " belongs to the entity " + to_string(owner) +
                    ", whose state a new task would lose: " +
                    (is_final(status->state()) ? "" : "once it is canceled, ") + continue_or_reset(owner),
                "spec.unique.key");
}

/// The refusal for a new task that would follow `owner`, which is interrupted or being stopped. Only `replace`,
/// `restart` and a rerun give up the first signals that it keeps.
std::optional<v1::Outcome> follow_holder(context& on, const v1::Unique& unique, task_id owner, task_id rerun_of) {
  if (!owner.is_set()) return std::nullopt;
  if (auto kept = owner == rerun_of ? std::nullopt : keep_key_for_entity(on, unique.key(), owner)) return kept;
  const v1::TaskStatus status = load_status(on, owner).value();
  const bool keeps_signals = is_final(status.state()) ? is_interrupted_before_signals(on.tables, owner, status)
                                                      : keeps_first_signals(on.tables, owner, status);
  if (!keeps_signals) return std::nullopt;
  if (const auto foreign = check_key_holder(on.tables, on.scope, owner.value, unique.key(), "spec.unique.key"))
    return refuse(*foreign);
  if (owner == rerun_of || unique.on_conflict() == v1::Unique::REPLACE || unique.on_conflict() == v1::Unique::RESTART) {
    mark_replaced(on, owner);
    return std::nullopt;
  }
  return refuse(errc::already_exists,
                "the unique key " + in_quotes(unique.key()) + " belongs to " + to_string(owner) +
                    ", whose messages a new task would lose: " +
                    (is_final(status.state()) ? "" : "once it is canceled, ") + continue_or_reset(owner),
                "spec.unique.key");
}

}  // namespace

bool is_being_stopped(const context& on, task_id id, const v1::TaskStatus& status) {
  if (is_final(status.state())) return false;
  if (status.is_plan_parent()) {
    const auto plan = views::read_plan_status(on.tables, id.value);
    return plan && plan->state() == v1::PLAN_STATE_CANCELING;
  }
  if (status.is_array() && is_held(status.state())) {
    const v1::Array::Ending ending = require_array(on, status.array_id()).row.ending();
    return ending.state() == v1::TASK_STATE_CANCELED || ending.reason() == v1::REASON_TOTAL_TIMEOUT;
  }
  return status.cancel_requested() || is_undoing(status) || status.timeout_reason() == v1::REASON_TOTAL_TIMEOUT;
}

bool needs_no_place(const context& on, const v1::TaskSpec& spec) {
  const auto holder = spec.has_unique() ? find_unique_holder(on, spec.unique().key()) : std::nullopt;
  if (!holder) return false;
  const auto status = load_status(on, *holder);
  if (status && cannot_merge(on, spec.unique(), *holder, *status)) return false;
  const bool restarts = spec.unique().on_conflict() == v1::Unique::RESTART;
  if (restarts && status && is_held(status->state())) return true;  // it waits for that one first
  if (!restarts && spec.unique().on_conflict() != v1::Unique::REPLACE) return true;
  return status && status->state() == v1::TASK_STATE_QUEUED &&
         queue_row(on.state.signatures.at(status->signature_id()).record.queue()) == queue_row(spec.queue());
}

unique_claim claim_unique_key(context& on, const v1::TaskSpec& spec, task_id rerun_of) {
  if (!spec.has_unique()) return {};
  const v1::Unique& unique = spec.unique();
  const auto holder = find_unique_holder(on, unique.key());
  if (!holder) {
    const task_id previous = find_previous_holder(on, unique).value_or(task_id{});
    if (!previous.is_set())
      return {follow_holder(on, unique, find_interrupted_holder(on.tables, unique.key()), rerun_of), {}};
    if (const auto foreign = check_key_holder(on.tables, on.scope, previous.value, unique.key(), "spec.unique.key"))
      return {refuse(*foreign), {}};
    return {std::nullopt, previous};
  }
  auto status = load_status(on, *holder);
  if (!status) throw broken_invariant{"a unique key points to no task"};
  if (const auto foreign = check_key_holder(on.tables, on.scope, holder->value, unique.key(), "spec.unique.key"))
    return {refuse(*foreign), {}};
  const std::string clash = warn_of_holder(on, spec, *holder, *status);
  if (!clash.empty() && unique.is_type_checked()) return {refuse(errc::already_exists, clash, "spec.unique.key"), {}};
  if (unique.on_conflict() != v1::Unique::RESTART && starts_behind(on, unique, *holder, *status)) {
    return {follow_holder(on, unique, *holder, rerun_of), *holder, clash};
  }
  if (cannot_merge(on, unique, *holder, *status)) return {std::nullopt, *holder, clash};
  if (unique.on_conflict() == v1::Unique::RETURN) {
    v1::Outcome outcome = accept(*holder, *status);
    outcome.set_is_replay(true);
    outcome.set_warning(clash.empty() ? warn_of_holder_queue(on, spec, *holder, *status) : clash);
    add_warning(outcome, warn_of_holder_parent(on, *holder, *status));
    if (!clash.empty()) outcome.set_holder_type(type_of(on, *status));
    return {outcome, {}};
  }
  const bool waits = !is_held(status->state()) && !is_final(status->state()) && !is_active_function(*status);
  const bool gives_way = unique.on_conflict() == v1::Unique::RESTART
                             ? !is_final(status->state())
                             : unique.on_conflict() == v1::Unique::REPLACE && waits;
  if (!gives_way) return {refuse(key_is_held(unique, *holder, *status, "spec.unique.key")), {}};
  if (auto kept = keep_key_for_entity(on, unique.key(), *holder)) return {std::move(kept), {}};
  return {std::nullopt, make_way(on, *holder, *status), clash};
}

void start_successor(context& on, task_id ended, task_id before_ended, task_id id) {
  auto status = load_status(on, id);
  if (!status || status->state() != v1::TASK_STATE_BLOCKED) return;
  if (status->reason() != v1::REASON_RESTARTING && status->reason() != v1::REASON_PREVIOUS_HOLDER) return;
  if (is_predecessor(on, before_ended, ended)) {
    stand_behind(on, before_ended, id, *status);
    return store_status(on, id, *status);
  }
  status->clear_after_task_id();
  if (!status->is_plan_parent()) return make_ready(on, id, *status, v1::REASON_WAITS_FOR_WORKER);
  store_status(on, id, *status);
  begin_successor(on, id);
}

}  // namespace hive::core
