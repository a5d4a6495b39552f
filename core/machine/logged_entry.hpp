#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "core/machine/machine.hpp"

namespace hive::core {

/// In an entry of the replicated log, its maker (a start of a node) and its number precede the CommandBatch.
inline constexpr std::size_t entry_head_bytes = 16;

/// A rule has thrown on this machine, but not on the leader's.
struct contradiction : table_error {
  using table_error::table_error;
};

using command_observer = std::function<void(const v1::Command&, const v1::Outcome&)>;

/// Does to the tables what the leader did when it made this entry. The caller flushes the machine. `on_applied`, if
/// set, sees each command that ran. Throws a contradiction, or table_error with data_loss if the entry is unreadable.
void apply_logged_entry(machine& rules, std::uint64_t index, std::string_view payload, table_transaction& tables,
                        effects& out, const command_observer& on_applied = {});

}  // namespace hive::core
