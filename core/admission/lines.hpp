#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: signatures with limits in line for room (core/records/signature_line.hpp).
namespace hive::core {

/// More tasks of a signature without limits, or of those beside it, can start. Unsigned arithmetic wraps back.
inline void count_startable(machine_state& state, const signature_table::entry& one, std::uint64_t delta) {
  state.startable += delta;
  if (one.listed.has_request) state.startable_requests += delta;
}

/// Call when the signature's ready rows have changed, or whether it is left out.
void update_first(machine_state& state, signature_table::entry& one);
/// It has more ready tasks, or fewer.
void count_in_line(machine_state& state, signature_table::entry& one, std::uint64_t delta);

/// Takes a signature out of its line, as every change of its asks requires, and puts it back.
void leave_line(machine_state& state, signature_table::entry& one);
void stand_in_line(machine_state& state, signature_table::entry& one);
/// Both in one: the signature may belong in another line, or at another place.
void stand_anew(machine_state& state, signature_table::entry& one);

/// The key has more room, or less.
void open_lines(machine_state& state, limited_key& key);

/// The first signature without a fairness key beside this one whose tasks limits let start. Those that turn out to wait
/// for another key go there.
std::optional<ready_head> find_first_unkeyed(machine_state& state, const signature_table::entry& beside);

}  // namespace hive::core
