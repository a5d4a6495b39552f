#pragma once

#include <optional>
#include <span>

#include "actors/context/session_table.hpp"
#include "actors/entries/credit_book.hpp"
#include "actors/entries/entry_result.hpp"
#include "core/machine/machine.hpp"

namespace hive {

/// What a command that was applied says about sessions and the slots that are stopping. `freed`: the leases that it
/// ended. `has_session`: a worker that it registers has a connection to this node.
void account_slots(credit_book& book, const v1::Command& command, const v1::Outcome& outcome,
                   std::span<const core::freed_slot> freed, bool has_session);

/// For a report that has been applied: if it ends an abandoned attempt, the command that releases its resources. The
/// report cannot do that, because it is refused like any other that comes too late.
std::optional<v1::Command> reclaim_if_abandoned(const core::table_reader& tables, const v1::Command& command);

/// After the commit: whoever pushes to sessions finds those that the entry has opened, and slots as they are behind it.
void update_sessions(session_table& sessions, const entry_result& entry);

}  // namespace hive
