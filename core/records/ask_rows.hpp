#pragma once

#include <cstdint>
#include <string_view>

#include "core/records/interrupted_holder.hpp"
#include "core/records/journal_keys.hpp"
#include "core/records/sender_key_rows.hpp"
#include "core/tables/scans.hpp"

/// The rows of table::ask, which lead from a request back to the function that has asked.
namespace hive::core {

/// Each key is this letter, and what the comment says. A request is known by its row in table::sender_key.
enum class ask_part : std::uint8_t {
  asker = 'a',    // request -> the ask's row in table::journal; lasts as long as the request's row
  waiting = 'w',  // the task that has the request | request -> ""; until the asker has been given an outcome
};

inline key asker_row(std::string_view request) {
  return key{}.u8(static_cast<std::uint8_t>(ask_part::asker)).bytes(request);
}

inline key waiting_asks_prefix(std::uint64_t receiver) {
  return key{}.u8(static_cast<std::uint8_t>(ask_part::waiting)).u64(receiver);
}
inline constexpr std::size_t waiting_asks_prefix_bytes = 9;

/// Whether any run waits for a reply. If none does, there is no deadlock to look for.
inline bool has_waiting_asks(const table_reader& tables) {
  return !keys_with_prefix(tables, table::ask, key{}.u8(static_cast<std::uint8_t>(ask_part::waiting)), 1).empty();
}

/// The row in table::sender_key of the request that this ask has sent.
inline key request_row_of(const v1::JournalEntry& ask) {
  return sender_row(ask.receiver_task_id(), ask.origin().unique_key(), ask.origin().idempotency_key());
}

/// Whether an ask goes on waiting for this request. An interrupted entity answers once an operator continues it.
inline bool is_reply_expected(const table_reader& tables, const sender_record& request) {
  const auto status = request.has_reply() ? std::nullopt : views::read_status(tables, request.journal.task);
  if (!status || status->journal().generation() != request.journal.generation) return false;
  return !views::is_final_state(status->state()) || is_kept_for_key(tables, task_id{request.journal.task}, *status);
}

}  // namespace hive::core
