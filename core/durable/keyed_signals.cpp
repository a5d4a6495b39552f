#include "core/durable/keyed_signals.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/task_scope.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/request_advice.hpp"
#include "core/admission/useless_calls.hpp"
#include "core/journal/sender_keys.hpp"
#include "core/journal/signal_keys.hpp"
#include "core/journal/signals.hpp"
#include "core/listing/scope_view.hpp"
#include "core/queries/request_warnings.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/untaken_signals.hpp"
#include "core/requests/task_rules.hpp"
#include "core/requests/unique_claims.hpp"
#include "core/runs/seeds.hpp"
#include "core/tasks/key_terms.hpp"
#include "core/tasks/lost_work.hpp"
#include "core/tasks/signal_waiters.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_log.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t dropped_names_max = 20;
constexpr std::size_t failed_starts_max = 1'000;  // earlier ones keep their signals for a retry

std::optional<error> check_signal(const context& on, const v1::SignalTaskRequest& command) {
  if ((command.task_id() == 0) == command.unique_key().empty())
    return invalid_field("task_id", "give either a task or a unique key");
  if (auto failure = check_signal_content(on, command.name(), command.value())) return failure;
  for (const result<void>& checked : {check_text(command.idempotency_key(), entry_name_bytes_max, "idempotency_key"),
                                      check_text(command.unique_key(), on.state.limits.name_bytes_max, "unique_key")}) {
    if (!checked) return checked.failure();
  }
  return std::nullopt;
}

/// The spec of the task that the signal would start.
result<v1::TaskSpec> prepare_start(const context& on, const v1::SignalTaskRequest& command) {
  const v1::TaskSpec& start = command.start();
  if (command.unique_key().empty()) return invalid("start", "needs a unique key instead of a task");
  if (const auto checked = check_name(command.unique_key(), on.state.limits.name_bytes_max, "unique_key"); !checked)
    return checked.failure();
  if (start.has_unique() && start.unique().key() != command.unique_key())
    return invalid("start.unique.key", "must be the signal's unique key; leave it out");
  if (start.has_fan_out()) return invalid("start.fan_out", "cannot be set, because an array takes no signals");
  if (!start.idempotency_key().empty())
    return invalid("start.idempotency_key", "cannot be set; give the key to the signal instead");
  v1::TaskSpec spec = start;
  v1::Unique& unique = *spec.mutable_unique();
  unique.Clear();
  unique.set_key(command.unique_key());
  unique.set_lasting(v1::Unique::ACTIVE);
  if (start.unique().lasting() == v1::Unique::ALWAYS) {
    unique.set_lasting(v1::Unique::ALWAYS);
    unique.set_for_ms(start.unique().for_ms());
  }
  unique.set_on_conflict(v1::Unique::RETURN);
  unique.set_keeps_signals(start.unique().keeps_signals());
  if (auto failure = check_task_form(on, spec, "start.")) return *std::move(failure);
  if (auto failure = check_task_needs(on, spec, "start.")) return *std::move(failure);
  return spec;
}

/// The refusal of a guarded entity that waits for an operator.
std::optional<error> check_not_interrupted(const context& on, task_id id, const v1::TaskStatus& status) {
  if (!is_interrupted_entity(on.tables, id, status)) return std::nullopt;
  const std::string ended = to_string(id) + " is " + to_string(status.state());
  const std::string why = has_entity_state(on.tables, id) ? "the entity " + ended + ", and keeps its state and messages"
                                                          : ended + ", and keeps the messages that it has not taken";
  return error{errc::failed_precondition, why + ": " + continue_or_reset(id), "unique_key"};
}

std::optional<error> check_holder_for_start(const context& on, task_id id, const v1::TaskStatus& status,
                                            const v1::TaskSpec& start) {
  const std::string holder = "task " + to_string(id) + ", which holds the unique key,";
  if (type_of(on, status) != start.type()) {
    return error{errc::failed_precondition,
                 holder + " has the type " + in_quotes(type_of(on, status)) + ", not " + in_quotes(start.type()),
                 "start.type"};
  }
  if (!is_being_stopped(on, id, status)) return check_not_interrupted(on, id, status);
  return error{errc::unavailable, holder + " is being stopped: try again", {}};
}

/// Does not store. The task gets a signal with this start, which becomes its newest.
void keep_start(const open_journal& receiver, const v1::TaskSpec& start) {
  context& on = receiver.on;
  begin_first_term(on, receiver.id, receiver.status);
  receiver.status.mutable_keyed();
  const std::string row = start.SerializeAsString();
  const key at = key{}.u64(receiver.id.value);
  if (on.tables.get(table::signal_start, at) != row) on.tables.put(table::signal_start, at, row);
}

/// Empty unless the task is known not to read signals. The node itself reads those of a plan.
std::string warn_of_unread_signal(const context& on, const v1::TaskStatus& status) {
  return status.is_plan_parent() || has_begun_run(status) ? "" : describe_unread_signal(on, type_of(on, status));
}

/// [stores] Delivers a checked signal.
v1::Outcome send_checked(const open_journal& receiver, const v1::SignalTaskRequest& command, bool is_initial,
                         const std::string& warning) {
  const bool is_from_run = !command.on_behalf_of().empty();
  const std::string_view by = is_from_run ? std::string_view{command.on_behalf_of(0)} : receiver.on.by;
  v1::JournalEntry signal = send_signal(receiver, command, by, is_initial);
  v1::Outcome outcome = accept(receiver.id, receiver.status);
  outcome.set_count(signal.key().count());
  add_warning(outcome, warning);
  if (command.is_request()) outcome.mutable_journal()->mutable_entry()->set_allocated_origin(signal.release_origin());
  return outcome;
}

v1::Outcome start_with_signal(context& on, const v1::SignalTaskRequest& command, const v1::TaskSpec& start) {
  if (const task_id last = find_interrupted_holder(on.tables, command.unique_key()); last.is_set()) {
    if (const auto waits = check_not_interrupted(on, last, load_status(on, last).value())) return refuse(*waits);
    return refuse(
        errc::failed_precondition,
        "task " + to_string(last) + ", which held the unique key last, has failed (" +
            views::name_of(load_status(on, last).value().reason()) +
            "), and a new task would lose its state; retry it with hivectl task retry, or purge it to start afresh",
        "unique_key");
  }
  if (const auto full = check_queue_room(on, start, "start.")) return refuse(*full);
  if (const auto failure = check_signal_receiver({}, command.name(), command.value())) return refuse(*failure);
  const std::string unread = describe_unread_signal(on, start.type());
  if (const auto useless = refuse_useless_call(on, start.type(), unread)) return refuse(*useless);
  const task_id id = take_task_ids(on);
  v1::TaskStatus status = create_task(on, id, start, 0);
  const open_journal journal{on, id, status};
  keep_start(journal, start);
  status.mutable_keyed()->set_is_started_by_signal(true);
  v1::Outcome outcome = send_checked(journal, command, /*is_initial=*/true, unread);
  outcome.set_has_started(true);
  if (asks_for_resources(start)) add_warning(outcome, warn_of_request(on, id, status, &start));
  add_warning(outcome, warn_of_unset_limits(on.tables, start.limits()));
  return outcome;
}

v1::Outcome signal_with_start(context& on, const v1::SignalTaskRequest& command) {
  const result<v1::TaskSpec> start = prepare_start(on, command);
  if (!start) return refuse(start.failure());
  const auto holder = find_unique_holder(on, command.unique_key());
  if (!holder) return start_with_signal(on, command, *start);
  auto status = load_status(on, *holder);
  if (!status) throw broken_invariant{"a unique key points to no task"};
  if (const auto failure = check_holder_for_start(on, *holder, *status, *start)) return refuse(*failure);
  if (const auto failure = check_signal_receiver(*status, command.name(), command.value())) return refuse(*failure);
  const std::string unread = warn_of_unread_signal(on, *status);
  if (const auto useless = refuse_useless_call(on, start->type(), unread)) return refuse(*useless);
  const open_journal journal{on, *holder, *status};
  keep_start(journal, *start);
  return send_checked(journal, command, /*is_initial=*/false, unread);
}

result<task_id> find_receiver(const context& on, const v1::SignalTaskRequest& command) {
  if (command.task_id() != 0) return task_id{command.task_id()};
  if (const auto holder = find_unique_holder(on, command.unique_key())) return *holder;
  const task_id last = find_interrupted_holder(on.tables, command.unique_key());
  if (last.is_set() && (on.scope == nullptr || scope_view{on.tables, *on.scope}.has_task(last.value))) {
    if (auto waits = check_not_interrupted(on, last, load_status(on, last).value())) return *std::move(waits);
  }
  return error{errc::not_found, "no task holds the unique key " + in_quotes(command.unique_key()), "unique_key"};
}

/// Programs read this message, so it is not hive's wording.
void emit_dropped(const open_journal& journal, const std::map<std::string, std::uint32_t>& counts) {
  if (counts.empty()) return;
  std::string text;
  std::size_t named = 0;
  for (const auto& [name, count] : counts) {
    if (named == dropped_names_max) {
      text += ", ...";
      break;
    }
    text += (named++ == 0 ? "" : ", ") + name + ": " + std::to_string(count);
  }
  emit_task(journal.on, event_name::task_signals_dropped, journal.id, journal.status, {.message = user_text(text)});
  if (!is_guarded_entity(journal.on.tables, journal.id, journal.status)) return;
  const stored_text why = hive_text("the entity has ended without taking signals", "untaken");
  note_lost_work(journal.on, journal.id, journal.status, v1::REASON_MESSAGE_DROPPED,
                 why.followed_by(": ", user_text(text)));
  store_status(journal.on, journal.id, journal.status);
}

/// Whether a task that has taken the key meanwhile can stand in for the successor.
bool can_take_over(const context& on, const v1::TaskStatus& holder, const v1::TaskStatus& ended,
                   const v1::TaskSpec& start) {
  const v1::JournalStatus& own = holder.journal();
  const v1::JournalStatus& left = ended.journal();
  // Whoever may use only another queue must not get these signals.
  const auto queue_of = [&on](const v1::TaskStatus& one) {
    return on.state.signatures.at(one.signature_id()).record.queue();
  };
  const bool has_same_queue = queue_of(holder) == start.queue() || queue_of(holder) == queue_of(ended);
  return type_of(on, holder) == start.type() && has_same_queue && !check_signal_receiver(holder, {}, {}) &&
         own.untaken_signals() + left.untaken_signals() <= untaken_signals_max &&
         own.untaken_bytes() + left.untaken_bytes() <= untaken_bytes_max &&
         !check_journal_room(holder, left.untaken_signals(), left.untaken_bytes());
}

/// Neither the limit of its queue nor that of signatures applies, because its signals have been acknowledged.
task_id create_successor(const open_journal& ended, const v1::TaskSpec& start, const std::string& sender) {
  const bool is_from_run = sender.starts_with(run_sender_prefix);
  const std::string creator = is_from_run ? ended.status.created_by() : sender;
  context on{ended.on.state, ended.on.tables, ended.on.out, ended.on.now, creator};
  // Children's seeds begin with a generation, which is never this large.
  const seeding seeds{on, derive_seed(seed_of(ended.status), ~std::uint64_t{ended.status.rerun().count()})};
  const task_id id = take_task_ids(on);
  create_task(on, id, start, 0);
  return id;
}

/// [stores] both tasks. `holder`: the task that has the key; not set if a successor is needed.
void move_signals(const open_journal& ended, const std::vector<v1::JournalKey>& names, const v1::TaskSpec& start,
                  task_id holder) {
  context& on = ended.on;
  const task_id id = holder.is_set() ? holder : create_successor(ended, start, ended.require(names.back()).by());
  v1::TaskStatus status = load_status(on, id).value();
  const open_journal heir{on, id, status};
  if (!status.has_keyed()) keep_start(heir, start);
  if (!holder.is_set()) {
    status.mutable_keyed()->set_is_started_by_signal(true);
    status.mutable_keyed()->set_continues_task_id(ended.id.value);
  }
  for (const v1::JournalKey& name : names) {
    v1::JournalEntry signal = ended.require(name);
    remove_untaken(ended, signal);
    signal.mutable_origin()->set_is_initial(!holder.is_set());
    carry_signal(ended.name(), heir, signal);
    on_task_signaled(on, id, status, name.name());
  }
  store_status(on, id, status);
  ended.status.mutable_keyed()->set_continued_by_task_id(id.value);
  store_status(on, ended.id, ended.status);
}

/// The runs that held the key just before this task, and have failed before their first signal, oldest first.
std::vector<task_id> find_failed_starts(const context& on, task_id id) {
  const std::string end = key_term_row(require_spec_without_payload(on, id).unique().key(), ~std::uint64_t{0});
  std::vector<task_id> found;
  on.tables.scan_back(table::last_holder, end, [&](std::string_view at, std::string_view row) {
    if (at.size() != end.size() || !at.starts_with(end.substr(0, end.size() - 8))) return false;
    const task_id earlier{key_term_of(at, row).task};
    if (earlier == id) return true;
    const auto status = load_status(on, earlier);
    if (!status || status->state() != v1::TASK_STATE_FAILED || status->keyed().has_taken_signal()) return false;
    if (status->run().is_guarded() && status->journal().failed_number() != 0) found.push_back(earlier);
    return found.size() < failed_starts_max;
  });
  std::ranges::reverse(found);
  return found;
}

/// [stores] both tasks. Leaves the requests, whose senders have been told that they got no reply.
void take_over_signals(const open_journal& failed, task_id entity) {
  context& on = failed.on;
  std::vector<v1::JournalKey> names;
  for (const untaken_signal& signal : read_untaken_signals(on.tables, failed.name())) {
    if (signal.has_start && !failed.require(signal.name).is_request()) names.push_back(signal.name);
  }
  v1::TaskSpec start;
  v1::TaskStatus heir = load_status(on, entity).value();
  if (names.empty() || !read_message(on.tables, table::signal_start, key{}.u64(failed.id.value), start) ||
      !can_take_over(on, heir, failed.status, start))
    return;
  add_log_note(on, entity, heir,
               "signals taken over from the failed run " + to_string(failed.id) + ": " + std::to_string(names.size()) +
                   "; they follow the newer ones that this run has already");
  store_status(on, entity, heir);
  move_signals(failed, names, start, entity);
  // A retry of the failed run keeps its journal, and must skip them.
  for (const v1::JournalKey& name : names) {
    v1::JournalEntry signal = failed.require(name);
    erase_entry(failed, signal);
    signal.set_is_rejected(true);
    write_entry(failed, signal, nullptr);
  }
  store_status(on, failed.id, failed.status);
}

}  // namespace

void adopt_first_signals(context& on, task_id id) {
  const auto entity = load_status(on, id);
  if (!entity || entity->unique_while() != v1::Unique::ACTIVE || !is_guarded_entity(on.tables, id, *entity)) return;
  for (const task_id earlier : find_failed_starts(on, id)) {
    v1::TaskStatus status = load_status(on, earlier).value();
    if (keeps_first_signals(on.tables, earlier, status)) take_over_signals({on, earlier, status}, id);
  }
}

std::optional<error> check_signal_scope(const context& on, scope_view& view, const v1::SignalTaskRequest& signal) {
  if (signal.has_start()) {
    if (auto refusal = check_in_scope(view.scope(), signal.start().type(), signal.start().queue(), "start."))
      return refusal;
  }
  const std::string& name = signal.unique_key();
  if (auto refusal = view.check_task(signal.task_id())) return refusal;
  if (name.empty() || name.size() > on.state.limits.name_bytes_max) return std::nullopt;
  // Each task that the answer could name.
  const auto sender = read_sender(on.tables, sender_row(0, name, signal.idempotency_key()));
  const task_id holder = read_unique_holder(on.tables, name, on.now).value_or(task_id{});
  const task_id last = holder.is_set() || !signal.has_start() ? holder : find_interrupted_holder(on.tables, name);
  for (const std::uint64_t task : {last.value, sender ? sender->journal.task : 0}) {
    if (view.check_task(task)) return check_key_holder(on.tables, &view.scope(), task, name, "unique_key");
  }
  return std::nullopt;
}

std::optional<error> check_signal_form(const context& on, const v1::SignalTaskRequest& command) {
  if (auto failure = check_signal(on, command)) return failure;
  if (!command.has_start()) return std::nullopt;
  const result<v1::TaskSpec> start = prepare_start(on, command);
  return start ? std::nullopt : std::optional{start.failure()};
}

v1::Outcome apply_signal_task(context& on, const v1::SignalTaskRequest& command) {
  if (const auto failure = check_signal(on, command)) return refuse(*failure);
  if (auto repeated = has_sender_key(command) ? answer_repeated_sender(on, command) : std::nullopt) {
    if (command.is_request() && repeated->is_replay())
      repeated->mutable_journal()->mutable_entry()->mutable_origin()->set_idempotency_key(command.idempotency_key());
    return *std::move(repeated);
  }
  if (command.has_start()) return signal_with_start(on, command);
  const result<task_id> id = find_receiver(on, command);
  if (!id) return refuse(id.failure());
  auto status = load_visible_status(on, *id);
  if (!status) return refuse(no_such_task(*id));
  const open_journal journal{on, *id, *status};
  if (auto repeated = command.is_request() ? std::nullopt : answer_repeated_signal(journal, command))
    return *std::move(repeated);
  if (const auto waits = check_not_interrupted(on, *id, *status)) return refuse(waits->code, waits->message);
  if (const auto failure = check_signal_receiver(*status, command.name(), command.value())) return refuse(*failure);
  const std::string unread = warn_of_unread_signal(on, *status);
  if (const auto useless = refuse_useless_call(on, type_of(on, *status), unread)) return refuse(*useless);
  return send_checked(journal, command, /*is_initial=*/false, unread);
}

void pass_on_signals(context& on, task_id id, v1::TaskStatus& status) {
  const open_journal ended{on, id, status};
  v1::TaskSpec start;
  task_id holder;
  bool has_heir = status.has_keyed() && !is_only_run_of_key(on.tables, id.value, status) &&
                  read_message(on.tables, table::signal_start, key{}.u64(id.value), start);
  // The task may have lost its key before its end, or may keep it beyond.
  if (const auto other = has_heir ? find_unique_holder(on, start.unique().key()) : std::nullopt;
      other && *other != id) {
    holder = *other;
    has_heir = can_take_over(on, load_status(on, holder).value(), status, start);
  }
  std::vector<v1::JournalKey> moving;
  std::map<std::string, std::uint32_t> dropped;
  for (untaken_signal& signal : read_untaken_signals(on.tables, ended.name())) {
    if (has_heir && signal.moves_on(status)) {
      moving.push_back(std::move(signal.name));
    } else {
      ++dropped[signal.name.name()];
    }
  }
  emit_dropped(ended, dropped);
  if (!moving.empty()) move_signals(ended, moving, start, holder);
}

}  // namespace hive::core
