#pragma once

#include <optional>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: signals for rules that wait for them without a worker.
namespace hive::core {

/// The oldest signal of this name that has not been taken, which now is. Loads and stores the holder's status.
std::optional<v1::JournalEntry> take_signal(context& on, task_id holder, std::string_view name);

}  // namespace hive::core
