#include "core/durable/deliveries.hpp"

#include <algorithm>
#include <string>

#include "base/sha256.hpp"
#include "core/admission/kept_units.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/children/children.hpp"
#include "core/durable/calls.hpp"
#include "core/durable/keyed_signals.hpp"
#include "core/journal/asks.hpp"
#include "core/journal/signals.hpp"
#include "core/listing/scope_view.hpp"
#include "core/records/ask_rows.hpp"
#include "core/records/run_kinds.hpp"
#include "core/runs/run_options.hpp"
#include "core/runs/seeds.hpp"
#include "core/state/attempt_end.hpp"
#include "core/state/task_state.hpp"
#include "core/state/within_scope.hpp"
#include "core/tasks/backoff.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_transitions.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

// Both are part of the rules.
/// A send waits only while its run has fewer failing steps than this, because each of its tries reads them all.
constexpr std::uint32_t waiting_sends_max = 1'000;
/// How many retries of its run an ask looks back for its earlier request.
constexpr std::uint32_t ask_retries_max = 1'000;

/// Who has the key or id now; not set if nobody has.
task_id present_receiver(const context& on, const v1::JournalRecord::Deliver& message) {
  if (message.unique_key().empty() || message.unique_key().size() > on.state.limits.name_bytes_max)
    return task_id{message.task_id()};
  return find_unique_holder(on, message.unique_key()).value_or(task_id{});
}

v1::SignalTaskRequest signal_of(const v1::JournalRecord::Deliver& message) {
  v1::SignalTaskRequest signal;
  signal.set_task_id(message.task_id());
  signal.set_unique_key(message.unique_key());
  signal.set_name(message.name());
  signal.set_value(message.value());
  if (message.has_start()) *signal.mutable_start() = message.start();
  return signal;
}

std::optional<error> check_sender_scope(const context& on, const v1::SignalTaskRequest& signal) {
  if (on.scope == nullptr) return std::nullopt;
  scope_view view{on.tables, *on.scope};
  return check_signal_scope(on, view, signal);
}

/// Returns the receiver. A refusal leaves no trace.
result<task_id> send_for_run(context& on, task_id sender, v1::SignalTaskRequest signal) {
  signal.add_on_behalf_of(run_sender_prefix + to_string(sender));
  const v1::Outcome sent = apply_signal_task(on, signal);
  if (!is_ok(sent.status())) return to_error(sent.status());
  return task_id{sent.id()};
}

/// Whether the request has taken effect, or still may, if only after a retry of its receiver.
bool may_take_effect(const context& on, const sender_record& request) {
  if (request.has_reply()) return request.state == sender_state::replied;
  const auto status = load_status(on, task_id{request.journal.task});
  return status && status->journal().generation() == request.journal.generation &&
         status->state() != v1::TASK_STATE_COMPLETED;
}

/// The idempotency key of an ask's request. A retry removes an ask that has timed out or was canceled, but cannot take
/// its request back. The repeated ask therefore gets the key of that request, unless the request has come to nothing.
std::string key_of_ask(const open_journal& journal, const v1::JournalRecord& record) {
  const v1::JournalRecord::Deliver& message = record.deliver();
  const std::string identity = step_key_prefix(journal.id, journal.status) + "/" + counted_name(record.key()) + "\n" +
                               message.name() + "\n" + message.value();
  const std::string stem =
      "ask/" + to_string(journal.id) + "/" + std::to_string(read_u64(sha256_bytes(identity), 0)) + "/";
  const std::uint32_t retries = journal.status.rerun().count();
  for (std::uint32_t back = 1; back <= std::min(retries, ask_retries_max); ++back) {
    std::string earlier = stem + std::to_string(retries - back);
    const auto request = read_sender(journal.on.tables, sender_row(message.task_id(), message.unique_key(), earlier));
    if (request && may_take_effect(journal.on, *request)) return earlier;
  }
  return stem + std::to_string(retries);
}

/// The type begins with the sender's, so that it fits a scope such as `shop.*`.
v1::TaskSpec spec_of_delayed_message(const context& on, task_id sender, const v1::JournalRecord::Deliver& message) {
  constexpr std::string_view suffix = ":message";
  const v1::TaskSpec own = require_spec_without_payload(on, sender);
  v1::TaskSpec spec;
  spec.set_type(std::string{cut_text(own.type(), on.state.limits.name_bytes_max - suffix.size())}.append(suffix));
  spec.set_queue(own.queue());
  spec.set_title(message.name());
  spec.set_payload(message.value());
  spec.set_content_type("application/json");
  spec.set_delay_ms(message.delay_ms());
  return spec;
}

/// Returns the task that stands for the message.
result<task_id> send_later(context& on, task_id sender, const v1::JournalRecord::Deliver& message) {
  if (auto failure = check_signal_form(on, signal_of(message))) return *std::move(failure);
  if (const task_id named{message.task_id()}; named.is_set() && !load_status(on, named)) return no_such_task(named);
  const v1::TaskSpec spec = spec_of_delayed_message(on, sender, message);
  if (auto full = check_signature(on, spec)) return *std::move(full);

  const task_id id = take_task_ids(on);
  v1::TaskStatus status = create_task(on, id, spec, 0);
  v1::DelayedMessage& delayed = *status.mutable_delayed_message();
  delayed.set_sender_task_id(sender.value);
  delayed.set_receiver_task_id(message.task_id());
  delayed.set_unique_key(message.unique_key());
  delayed.set_name(message.name());
  if (on.scope != nullptr) *delayed.mutable_scope() = *on.scope;
  if (message.has_start()) put_message(on, table::signal_start, key{}.u64(id.value), message.start());
  store_status(on, id, status);
  return id;
}

/// Refuses an ask whose receiver might never run while the asker waits.
std::optional<error> check_can_answer(const open_journal& asker, const v1::JournalRecord::Deliver& message) {
  const context& on = asker.on;
  const task_id id = present_receiver(on, message);
  if (id == asker.id)
    return error{errc::failed_precondition, "a run cannot ask itself: call the code directly, or send a signal", {}};
  const auto receiver = load_status(on, id);
  if (receiver && (!receiver->has_limits() || receiver->has_kept_units() || is_keeping_attempt(*receiver)))
    return std::nullopt;
  const auto limits = receiver ? require_spec_without_payload(on, id).limits() : message.start().limits();
  return check_below_keepers(on, asker.id, limits, awaited_work::receiver);
}

/// Sends with the creator, scope and seed that a child of the function would have. `ask_key` is empty for a signal.
result<task_id> send_recorded(const open_journal& journal, const v1::Command& command, const std::string& ask_key) {
  if (!is_ok(command.child_refusal())) return to_error(command.child_refusal());
  const v1::JournalRecord& record = command.report().record();
  const v1::JournalRecord::Deliver& message = record.deliver();
  const auto of_plan = find_enclosing_scope(journal.on.tables, journal.status);
  const auto scope = narrow_scope(journal.on, of_plan ? &*of_plan : nullptr);
  if (!scope) return scope.failure();

  const std::string creator = creator_of(journal.on, journal.status);
  context on = journal.on;
  on.by = creator;
  const v1::CallingWorker worker = calling_worker_of(on, command);
  on.called_by = &worker;
  const within_scope of_run{on, *scope};
  const seeding seeds{on,
                      derive_seed(child_seed(journal.status, record), static_cast<std::uint64_t>(record.key().kind()))};
  v1::SignalTaskRequest signal = signal_of(message);
  signal.set_is_request(!ask_key.empty());
  signal.set_idempotency_key(ask_key);
  if (auto denied = check_sender_scope(on, signal)) return *std::move(denied);
  if (message.delay_ms() != 0) return send_later(on, journal.id, message);
  if (auto stuck = signal.is_request() ? check_can_answer(journal, message) : std::nullopt) return *std::move(stuck);
  return send_for_run(on, journal.id, std::move(signal));
}

result<task_id> send_due(context on, task_id id, const v1::TaskStatus& status) {
  const v1::DelayedMessage& delayed = status.delayed_message();
  v1::SignalTaskRequest signal;
  signal.set_task_id(delayed.receiver_task_id());
  signal.set_unique_key(delayed.unique_key());
  signal.set_name(delayed.name());
  signal.set_value(require_spec(on, id).payload());
  if (!read_message(on.tables, table::signal_start, key{}.u64(id.value), *signal.mutable_start())) signal.clear_start();
  on.by = status.created_by();
  on.scope = delayed.has_scope() ? &delayed.scope() : nullptr;
  if (auto denied = check_sender_scope(on, signal)) return *std::move(denied);
  const seeding seeds{on, derive_seed(seed_of(status), 0)};
  return send_for_run(on, task_id{delayed.sender_task_id()}, std::move(signal));
}

stored_text why_undelivered(const error& why) {
  const std::string field =
      why.code == errc::invalid_argument && !why.message.starts_with(why.field) ? why.field + ": " : "";
  return hive_text("the message was not delivered: " + field + why.message, hive::to_string(why.code));
}

/// Whether the receiver with this id or key is only full, being stopped, or waiting for an operator.
bool may_take_later(const context& on, const error& refusal, task_id id, const std::string& unique_key) {
  if (refusal.code != errc::failed_precondition)
    return refusal.code == errc::unavailable || refusal.code == errc::resource_exhausted;
  if (!id.is_set()) id = find_unique_holder(on, unique_key).value_or(find_interrupted_holder(on.tables, unique_key));
  const auto status = load_status(on, id);
  return status && is_kept_for_key(on.tables, id, *status);
}

/// The run's last send or ask to the same receiver that has waited for longer than `own`.
std::optional<v1::JournalEntry> find_send_ahead(const open_journal& journal, const v1::JournalRecord::Deliver& message,
                                                const v1::JournalEntry& own) {
  std::optional<v1::JournalEntry> ahead;
  if (journal.status.journal().failing_steps() == 0 || message.delay_ms() != 0) return ahead;
  const task_id receiver = present_receiver(journal.on, message);
  const auto consider = [&](std::string_view at) {
    v1::JournalEntry step = journal.require(unpack_key(at));
    if (!is_tried_by_worker(step)) return true;
    const bool has_same_id = receiver.is_set() && step.receiver_task_id() == receiver.value;
    const bool has_same_key = !message.unique_key().empty() && step.origin().unique_key() == message.unique_key();
    const bool is_earlier = !own.is_persistent() || step.opened_unix_ms() < own.opened_unix_ms();
    if ((has_same_id || has_same_key) && is_earlier && (!ahead || ahead->opened_unix_ms() < step.opened_unix_ms()))
      ahead = std::move(step);
    return true;
  };
  scan_index(journal.on.tables, journal.name(), journal_part::open, {}, [&](std::string_view at, std::string_view) {
    return unpack_key(at).kind() == v1::JournalKey::KIND_STEP && consider(at);
  });
  // Asks are the last kind. A run may have very many that only await their replies.
  std::uint32_t asks = 0;
  scan_index(journal.on.tables, journal.name(), journal_part::open, key{}.u8(v1::JournalKey::KIND_ASK),
             [&](std::string_view at, std::string_view) { return ++asks <= waiting_sends_max && consider(at); });
  return ahead;
}

/// Whether a refused send stays open. A run that waited for itself would never go on.
bool can_send_wait(const open_journal& journal, const v1::JournalRecord::Deliver& message, const v1::JournalEntry& send,
                   const error& refusal) {
  if (!send.is_persistent() && journal.status.journal().failing_steps() >= waiting_sends_max) return false;
  return present_receiver(journal.on, message) != journal.id &&
         may_take_later(journal.on, refusal, task_id{message.task_id()}, message.unique_key());
}

/// Gives a refused send its next try. The times at which waiting sends were opened differ, and are their order.
void put_off_send(const open_journal& journal, const v1::JournalRecord::Deliver& message, v1::JournalEntry& send,
                  const std::optional<v1::JournalEntry>& ahead) {
  const context& on = journal.on;
  send.set_is_persistent(true);
  if (const task_id receiver = present_receiver(on, message); receiver.is_set())
    send.set_receiver_task_id(receiver.value);
  send.mutable_origin()->set_unique_key(message.unique_key());
  send.set_due_unix_ms(due_after(on.now, backoff_ms({}, on.state.limits, send.tries(), journal.id, 0)));
  if (!ahead) return;
  send.set_opened_unix_ms(std::max(send.opened_unix_ms(), ahead->opened_unix_ms() + 1));
  if (ahead->due_unix_ms() > on.now) send.set_due_unix_ms(ahead->due_unix_ms());
}

}  // namespace

std::optional<error> check_delivery(const context& on, const v1::JournalRecord& record) {
  const v1::JournalRecord::Deliver& message = record.deliver();
  const bool is_ask = record.key().kind() == v1::JournalKey::KIND_ASK;
  if (is_ask && message.delay_ms() != 0) return invalid("record.deliver.delay_ms", "cannot be set for an ask");
  if (!is_ask && message.timeout_ms() != 0) return invalid("record.deliver.timeout_ms", "is only for an ask");
  for (const result<void>& checked : {check_duration(message.delay_ms(), "record.deliver.delay_ms"),
                                      check_duration(message.timeout_ms(), "record.deliver.timeout_ms")}) {
    if (!checked) return checked.failure();
  }
  const auto receiver = message.delay_ms() == 0 ? load_status(on, present_receiver(on, message)) : std::nullopt;
  return receiver ? check_journal_is_settled(*receiver) : std::nullopt;
}

void perform_delivery(const open_journal& journal, const v1::Command& command, v1::JournalEntry& entry,
                      const v1::JournalEntry* before) {
  context& on = journal.on;
  const v1::JournalRecord& record = command.report().record();
  const bool is_ask = record.key().kind() == v1::JournalKey::KIND_ASK;
  const bool may_wait = !is_ask || record.deliver().is_persistent();
  const std::int64_t timeout_ms = record.deliver().timeout_ms();
  const std::int64_t end_unix_ms = timeout_ms == 0 ? 0 : due_after(entry.opened_unix_ms(), timeout_ms);
  if (before != nullptr && end_unix_ms != 0 && end_unix_ms <= on.now)  // it keeps the message of its last refusal
    return close_entry(journal, entry, v1::JournalEntry::OUTCOME_TIMED_OUT, before);
  const std::string ask_key = is_ask ? key_of_ask(journal, record) : "";
  store_status(on, journal.id, journal.status);  // it may be the receiver
  const auto ahead = find_send_ahead(journal, record.deliver(), entry);
  const result<task_id> sent =
      ahead ? error{errc::unavailable, describe_key(ahead->key()) + " still waits for the same receiver", {}}
            : send_recorded(journal, command, ask_key);
  journal.status = load_status(on, journal.id).value();

  if (may_wait) entry.set_tries(entry.tries() + 1);
  entry.clear_due_unix_ms();
  if (!sent && may_wait && is_ok(command.child_refusal()) &&
      can_send_wait(journal, record.deliver(), entry, sent.failure())) {
    put_off_send(journal, record.deliver(), entry, ahead);
    if (end_unix_ms != 0) entry.set_due_unix_ms(std::min(entry.due_unix_ms(), end_unix_ms));
    if (is_ask) require_journal_level(journal.status, persistent_journal_level);
    set_message(on, entry, why_undelivered(sent.failure()));
    write_entry(journal, entry, before);
    return emit_recorded(journal, entry);
  }
  if (!sent) return fail_delivery(journal, entry, "Undeliverable", why_undelivered(sent.failure()), before);
  set_message(on, entry, {});
  if (!is_ask) {
    entry.clear_receiver_task_id();
    entry.set_value('"' + to_string(*sent) + '"');
    return close_entry(journal, entry, v1::JournalEntry::OUTCOME_COMPLETED, before);
  }
  entry.set_receiver_task_id(sent->value);
  entry.mutable_origin()->set_unique_key(record.deliver().unique_key());
  entry.mutable_origin()->set_idempotency_key(ask_key);
  entry.clear_is_persistent();
  entry.set_due_unix_ms(end_unix_ms);
  open_ask(journal, entry, before);
}

void deliver_delayed_message(context& on, task_id id, v1::TaskStatus& status) {
  const result<task_id> sent = send_due(on, id, status);
  if (sent) {
    return finish_task(
        on, id, status,
        {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED, hive_text("delivered to " + to_string(*sent), "delivered")});
  }
  const stored_text why = why_undelivered(sent.failure());
  const v1::DelayedMessage& delayed = status.delayed_message();
  status.set_failures(status.failures() + 1);
  if (!may_take_later(on, sent.failure(), task_id{delayed.receiver_task_id()}, delayed.unique_key()))
    return finish_task(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_UNDELIVERABLE, why});
  status.set_reason(v1::REASON_RETRY_BACKOFF);
  mark_retrying(on, status);
  set_reason_text(status, why.cut(on.state.limits.reason_text_bytes_max));
  status.set_due_unix_ms(due_after(on.now, backoff_ms({}, on.state.limits, status.failures(), id, 0)));
  arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
  store_status(on, id, status);
}

}  // namespace hive::core
