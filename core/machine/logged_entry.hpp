#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "core/machine/machine.hpp"
#include "hive/v1/replication.pb.h"

namespace hive::core {

/// In an entry of the replicated log, its maker (a start of a node) and its number precede the CommandBatch.
inline constexpr std::size_t entry_head_bytes = 16;

/// This machine cannot do what the leader's has done, for example because a rule has thrown only here.
struct contradiction : table_error {
  using table_error::table_error;
};

/// The commands of an entry. Throws table_error with data_loss if it is unreadable.
v1::CommandBatch read_logged_entry(std::uint64_t index, std::string_view payload);

using command_observer = std::function<void(const v1::Command&, const v1::Outcome&)>;

/// Does to the tables what the leader did when it made this entry. The caller flushes the machine. `on_applied`, if
/// set, sees each command that ran. Throws a contradiction, or table_error with data_loss if the entry is unreadable.
void apply_logged_entry(machine& rules, std::uint64_t index, std::string_view payload, table_transaction& tables,
                        effects& out, const command_observer& on_applied = {});

}  // namespace hive::core
