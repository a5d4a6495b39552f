#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: signatures with limits in line for room (core/records/signature_line.hpp).
///
/// A key has a line for each worker signature that waits for it, so thousands of queues can have lines at one key. Such
/// a key shelves its lines when it next opens or closes. A shelved line looks closed to its worker signature, and its
/// shelf (core/records/line_shelves.hpp) opens and closes as a whole. The line comes back when it or its queue changes,
/// or when an offer could reach it. Each visit by the key therefore follows one such event, and offers choose as if
/// nothing were shelved.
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

/// Does nothing if the line is not shelved.
void unshelve_line(machine_state& state, signature_line& line);
/// The same for all lines of a queue, or only for those beside one of its worker signatures.
void unshelve_lines(machine_state& state, const limited_key& queue, std::uint32_t worker_signature = 0);
/// Call when the queue's use or running tasks have changed.
void note_turn(machine_state& state, limited_key& queue);

/// The first signature without a fairness key beside this one whose tasks limits let start. Those that turn out to wait
/// for another key go there.
std::optional<ready_head> find_first_unkeyed(machine_state& state, const signature_table::entry& beside);

}  // namespace hive::core
