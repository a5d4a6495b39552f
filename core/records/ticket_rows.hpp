#pragma once

#include <cstdint>
#include <string_view>

#include "core/records/record_reader.hpp"

/// A ticket is an unused task id under which a queued entity stands in table::ready, and so in a ready_place. The
/// entity thus has the place of a task that was created with the ticket. Each ticket has two rows in table::meta.
namespace hive::core {

inline constexpr std::string_view ticket_prefix = "ticket.";          // | task -> ticket
inline constexpr std::string_view ticket_owner_prefix = "ticketed.";  // | ticket -> task

inline key ticket_row(std::uint64_t task) { return key{}.bytes(ticket_prefix).u64(task); }
inline key ticket_owner_row(std::uint64_t ticket) { return key{}.bytes(ticket_owner_prefix).u64(ticket); }

/// The id under which a queued task stands in table::ready: its ticket, or else its own.
inline std::uint64_t id_in_line(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status) {
  const auto ticket = status.has_published() ? tables.get(table::meta, ticket_row(task)) : std::nullopt;
  return ticket ? read_u64(*ticket, 0) : task;
}

/// The task that stands in table::ready under this id.
inline std::uint64_t task_in_line(const table_reader& tables, std::uint64_t id) {
  const auto owner = tables.get(table::meta, ticket_owner_row(id));
  return owner ? read_u64(*owner, 0) : id;
}

}  // namespace hive::core
