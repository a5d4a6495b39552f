#pragma once

#include <string>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// The set of `hivectl apply --set` that an entry has after a change. A request without a set keeps the current one, so
/// that an edit by hand does not hide the entry from its set's --prune.
template <class Request, class Entry>
std::string next_apply_set(const Request& asked, const Entry& current) {
  return !asked.apply_set().empty() ? asked.apply_set() : current.apply_set();
}

}  // namespace hive::core
