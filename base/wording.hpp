#pragma once

#include <string>
#include <string_view>

#include "base/thread_setting.hpp"

namespace hive {

/// While a scope with the value true lives, reworded() gives its thread the texts of rules level 19. The state machine
/// holds one for each command: below level 20, members compare stored messages byte for byte.
using wording_scope = thread_setting<struct wording_tag, false>;

/// A message that the rules can store, and whose text has changed since level 19. `current` may be edited freely;
/// `at_level_19` must never change. A message that only level 20 or a later one can produce needs no such pair.
inline std::string reworded(std::string_view current, std::string_view at_level_19) {
  return std::string{wording_scope::current() ? at_level_19 : current};
}

}  // namespace hive
