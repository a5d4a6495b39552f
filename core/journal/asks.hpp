#pragma once

#include <string_view>

#include "core/journal/journal_rows.hpp"

/// Internal to core: how the outcome of a request reaches the function that has asked. A `request` is the key of its
/// row in table::sender_key.
namespace hive::core {

/// Writes a new ask whose request has been sent. It closes at once if a retried run finds the outcome there already.
void open_ask(const open_journal& journal, v1::JournalEntry& ask, const v1::JournalEntry* before);

/// Closes an ask or a send as failed. `type` is the error's type for the function. `before` is as for write_entry.
void fail_delivery(const open_journal& journal, v1::JournalEntry& entry, const char* type, const stored_text& why,
                   const v1::JournalEntry* before);

/// The task `receiver`, whose status need not be stored, has answered the request. Stores the asker, if there is one.
void pass_reply_to_ask(context& on, task_id receiver, std::string_view request);

/// The request has moved to another task.
void move_ask(context& on, std::string_view request, std::uint64_t from, std::uint64_t to);

/// Erases the rows of an expired request. False, and nothing is erased, if its asker may still need the reply.
bool release_ask(context& on, std::uint64_t receiver, std::string_view request);

/// Timer ask_check: closes the asks that can no longer expect a reply from this task.
void settle_asks_to(context& on, task_id receiver);

}  // namespace hive::core
