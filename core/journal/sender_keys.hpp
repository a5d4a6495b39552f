#pragma once

#include <optional>
#include <string_view>

#include "core/journal/journal_rows.hpp"
#include "core/records/sender_key_rows.hpp"

/// Internal to core: the senders of requests and of signals with a start, by their idempotency keys.
namespace hive::core {

/// Whether the signal's idempotency key lives in table::sender_key, and not with its task.
inline bool has_sender_key(const v1::SignalTaskRequest& command) { return command.is_request() || command.has_start(); }

/// The answer to such a signal if its key is known: a replay, or a refusal if the key was used for another name, or a
/// request's for another value.
std::optional<v1::Outcome> answer_repeated_sender(const context& on, const v1::SignalTaskRequest& command);

/// What the entry of such a signal keeps of it. A request without an idempotency key gets one.
v1::SignalOrigin origin_of_signal(const open_journal& receiver, const v1::SignalTaskRequest& command);
/// Stores the key of a signal that has just been delivered, if it has one.
void remember_sender(const open_journal& receiver, const v1::JournalEntry& signal);

/// A signal that had the count `count` in the journal `from` has become `moved`, in the journal `to`.
void move_sender(context& on, journal_id from, std::uint32_t count, journal_id to, const v1::JournalEntry& moved);

/// Stores the answer to a request. Does nothing if the signal is no request, has an answer, or has lost its key.
void answer_sender(const open_journal& journal, const v1::JournalEntry& request, sender_state outcome,
                   std::string_view reply);

/// Whether the signal is a request whose answer is still stored.
bool is_request_answered(const open_journal& journal, const v1::JournalEntry& signal);

/// Timer sender_key_expiry: forgets the keys that have expired, within the command's budget.
void expire_sender_keys(context& on);

}  // namespace hive::core
