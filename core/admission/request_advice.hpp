#pragma once

#include <string>

#include "core/state/machine_state.hpp"

/// Internal to core: the warnings of core/queries/request_warnings.hpp, for the outcomes of commands. They are never
/// stored. Each is empty if there is nothing to warn of.
namespace hive::core {

/// For a task that waits. `spec`: nullptr if it is not at hand.
std::string warn_of_request(const context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec* spec);

/// Adds the warning to the outcome of a command that has retried or moved one task. Bulk changes report none.
v1::Outcome with_request_warning(const context& on, v1::Outcome outcome);

struct record_warning {
  std::string text;
  bool can_start = false;  // as in JournalAnswer
};

/// For the record of a durable function's first call of a name, with the entry that it has got. Of several
/// warnings, one about resources comes first.
record_warning warn_of_call(const context& on, const v1::Command& command, const v1::JournalEntry& entry);

/// Appends a warning, which may be empty, to those that the outcome has.
void add_warning(v1::Outcome& outcome, const std::string& warning);

}  // namespace hive::core
