#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: finds the signature whose fairness key has the next turn, among those that limits let start.
///
/// Every start changes a fairness key's use and may fill a limit's key, and either can concern thousands of signatures.
/// Neither change visits them. The signatures of one fairness key in one line form a bundle, which is listed in one of
/// two places:
///
/// - In its fairness key's group, which shows only its first bundle, with the key's exact use. The line may be closed.
/// - Parked in its line, which shows only its first bundle, and only while it is open. The listed use may be too low.
///
/// A bundle that comes first for the wrong reason moves to the other place. The result is always the exact first turn,
/// so it does not depend on where bundles happen to be listed, and a reloaded machine chooses the same task.
///
/// A fairness key has a group for each worker signature. In a queue with a turn_index, a key with many groups shelves
/// them when its use changes, and shows only the first one in that index. A group comes back when it changes, or when a
/// search could reach it.
namespace hive::core {

/// The turn of the first ready task of `one`, if its fairness key has used `use`.
turn make_turn(const signature_table::entry& one, std::uint64_t use);

/// Call after a signature with a fairness key has entered its line, and before it leaves it.
void join_bundle(machine_state& state, const signature_table::entry& one);
void leave_bundle(machine_state& state, const signature_table::entry& one);
/// Call when the line has opened or closed.
void show_parked(machine_state& state, signature_line& line);

/// Call when a fairness key's use or advance has changed.
void give_new_turns(machine_state& state, limited_key& key);

/// Brings back one shelved group, if there is one; or all of those beside a worker signature.
void unshelve_group(machine_state& state, limited_key& key, std::uint32_t worker_signature);
void unshelve_groups(machine_state& state, const signature_table::entry& beside);

/// The first turn among the signatures with fairness keys beside this one whose tasks limits let start. Leaves out
/// shelved groups.
std::optional<turn> find_first_turn(machine_state& state, const signature_table::entry& beside);

}  // namespace hive::core
