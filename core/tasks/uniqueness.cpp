#include "core/tasks/uniqueness.hpp"

#include "core/arrays/arrays.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_line.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/tasks/task_state.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

void put_holder(context& on, task_id id, const v1::Unique& unique, std::int64_t created_unix_ms) {
  const std::int64_t until = unique.for_ms() == 0 ? 0 : due_after(created_unix_ms, unique.for_ms());
  on.tables.put(table::unique, unique.key(), key{}.u64(id.value).time(until));
}

/// The task is canceled. Answers who has to end before another one may take its place; not set: nobody.
task_id make_way(context& on, task_id id, v1::TaskStatus& status) {
  const stored_text text = hive_text(on, "a newer task took its unique key");
  const task_id before{status.after_task_id()};
  if (status.is_plan_parent()) {
    cancel_plan_of_parent(on, id, v1::REASON_CANCELED_BY_CLIENT, text);
  } else if (begin_undo(on, id, status, {v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT, text})) {
    // The new task starts when the function has undone its work.
  } else if (is_held(status.state())) {
    request_cancel(on, id, status, v1::REASON_CANCELED_BY_CLIENT, text);
  } else {
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT, text});
  }
  for (const task_id one : {before, id}) {
    const auto now = one.is_set() ? load_status(on, one) : std::nullopt;
    if (now && !is_final(now->state())) return one;
  }
  return {};
}

/// Whether the task, plan or array has been canceled or has run out of time, and only waits for workers to stop.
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

/// Whether a new task takes the key and starts behind the holder, because the holder will not do its work and is about
/// to release the key.
bool starts_behind(const context& on, const v1::Unique& unique, task_id holder, const v1::TaskStatus& status) {
  return on.has_level_20() && unique.on_conflict() != v1::Unique::REJECT &&
         status.unique_while() != v1::Unique::ALWAYS && is_being_stopped(on, holder, status);
}

error key_is_held(const v1::Unique& unique, task_id holder, const v1::TaskStatus& status, const char* field) {
  return {
      errc::already_exists,
      "task " + to_string(holder) + " has the key " + in_quotes(unique.key()) + " and is " + to_string(status.state()),
      field};
}

}  // namespace

std::optional<task_id> find_unique_holder(const context& on, const std::string& name) {
  const auto row = on.tables.get(table::unique, name);
  if (!row) return std::nullopt;
  const auto until = static_cast<std::int64_t>(read_u64(*row, 8));
  if (until != 0 && until <= on.now) return std::nullopt;
  return task_id{read_u64(*row, 0)};
}

bool needs_no_place(const context& on, const v1::TaskSpec& spec) {
  const auto holder =
      on.has_level_19() && spec.has_unique() ? find_unique_holder(on, spec.unique().key()) : std::nullopt;
  if (!holder) return false;
  const auto status = load_status(on, *holder);
  const bool restarts = spec.unique().on_conflict() == v1::Unique::RESTART;
  if (restarts && status && is_held(status->state())) return true;  // it waits for that one first
  if (!restarts && spec.unique().on_conflict() != v1::Unique::REPLACE) return true;
  return status && status->state() == v1::TASK_STATE_QUEUED &&
         queue_row(on.state.signatures.at(status->signature_id()).record.queue()) == queue_row(spec.queue());
}

unique_claim claim_unique_key(context& on, const v1::TaskSpec& spec) {
  if (!on.has_level_19() || !spec.has_unique()) return {};
  const v1::Unique& unique = spec.unique();
  const auto holder = find_unique_holder(on, unique.key());
  if (!holder) return {};
  auto status = load_status(on, *holder);
  if (!status) throw broken_invariant{"a unique key points to no task"};
  if (unique.on_conflict() != v1::Unique::RESTART && starts_behind(on, unique, *holder, *status)) {
    return {std::nullopt, *holder};
  }
  if (unique.on_conflict() == v1::Unique::RETURN) {
    v1::Outcome outcome = accept(*holder, *status);
    outcome.set_is_replay(true);
    return {outcome, {}};
  }
  const bool waits = !is_held(status->state()) && !is_final(status->state()) && !is_active_function(*status);
  const bool gives_way = unique.on_conflict() == v1::Unique::RESTART
                             ? !is_final(status->state())
                             : unique.on_conflict() == v1::Unique::REPLACE && waits;
  if (!gives_way) return {refuse(key_is_held(unique, *holder, *status, "spec.unique.key")), {}};
  return {std::nullopt, make_way(on, *holder, *status)};
}

void stand_behind(context& on, task_id after, task_id id, v1::TaskStatus& status) {
  v1::TaskStatus before = load_status(on, after).value();
  before.set_successor_task_id(id.value);
  store_status(on, after, before);
  status.set_after_task_id(after.value);
}

void start_successor(context& on, task_id id) {
  auto status = load_status(on, id);
  if (!status || status->state() != v1::TASK_STATE_BLOCKED || status->reason() != v1::REASON_RESTARTING) return;
  status->clear_after_task_id();
  if (!status->is_plan_parent()) return make_ready(on, id, *status, v1::REASON_WAITS_FOR_WORKER);
  store_status(on, id, *status);
  begin_successor(on, id);
}

void take_unique_key(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec) {
  status.set_unique_while(spec.unique().lasting());
  put_holder(on, id, spec.unique(), on.now);
}

std::optional<error> retake_unique_key(context& on, task_id id, v1::TaskStatus& status) {
  if (status.unique_while() == v1::Unique::WHILE_UNSPECIFIED) return std::nullopt;
  const v1::Unique unique = require_spec_without_payload(on, id).unique();
  const auto holder = find_unique_holder(on, unique.key());
  if (holder && *holder != id) {
    const auto other = load_status(on, *holder);
    return key_is_held(unique, *holder, other.value_or(v1::TaskStatus{}), "task_id");
  }
  put_holder(on, id, unique, on.now);
  return std::nullopt;
}

void release_unique_key(context& on, task_id id, const v1::TaskStatus& status, v1::Unique::While reached) {
  if (status.unique_while() == v1::Unique::WHILE_UNSPECIFIED || status.unique_while() > reached) return;
  const std::string name = require_spec_without_payload(on, id).unique().key();
  const auto row = on.tables.get(table::unique, name);
  // Another one has it if it had the key for a time only.
  if (!row || read_u64(*row, 0) != id.value) return;
  on.tables.erase(table::unique, name);
  // It has waited for the end of the one that had the key before: that one has it again until then.
  const task_id before{status.after_task_id()};
  const auto other = before.is_set() ? load_status(on, before) : std::nullopt;
  if (other && !is_final(other->state()))
    put_holder(on, before, require_spec_without_payload(on, before).unique(), on.now);
}

}  // namespace hive::core
