#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: calls that can have no effect. Released programs may rely on their success, so they only get a
/// warning, unless a live worker of the task's type has the feature `strict_calls`.
namespace hive::core {

/// The refusal of such a call on a task of this type, with `why` as its message. Not set if it only gets the warning.
std::optional<error> refuse_useless_call(const context& on, std::string_view type, const std::string& why);

/// Says that a task of this type will not read a signal. Empty unless the type has live workers, and all of them
/// declare that.
std::string describe_unread_signal(const context& on, std::string_view type);

}  // namespace hive::core
