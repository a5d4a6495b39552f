#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/state/machine_state.hpp"
#include "core/tables/table.hpp"
#include "core/validation/field_path.hpp"

/// Internal to core: which ready tasks limits and queues let start. Nothing is counted beside the tasks: what of a
/// limit is used follows from those that workers have, and is kept in memory alone (core/records/limit_table.hpp).
///
/// A task that may not start stays where it is. Tasks that ask for the same worker, queue and limits share a signature,
/// which knows whether there is room: dispatch never looks at one that has none, however many tasks it has.
namespace hive::core {

/// A row of table::ready comes or goes. False: it was not there.
void put_ready(context& on, std::uint32_t signature, std::int32_t priority, task_id id);
bool erase_ready(context& on, std::uint32_t signature, std::int32_t priority, task_id id);

/// The items of an array of this signature that a worker could take were `before`, and are `after` now.
void count_items(context& on, std::uint32_t signature, std::uint32_t before, std::uint32_t after);
/// Adds to the waiting tasks, or plans, of each limit that the signature names.
void count_limit_waiters(machine_state& state, const signature_table::entry& signature, std::uint64_t delta);

/// A task is about to become ready: from now on it has the signature that asks for its limits. Does not store.
void ask_for_limits(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec* spec);
/// The same for holds that its labels have met.
void ask_for_holds(context& on, v1::TaskStatus& status, const v1::TaskSpec& spec,
                   const std::vector<std::string>& holds);
/// It has ended: it asks for them no more. Does not store.
void forget_limits(context& on, v1::TaskStatus& status);

/// A worker, or a client by hand, has the task from now on, or not any more.
void take_units(context& on, const v1::TaskStatus& status);
void free_units(context& on, const v1::TaskStatus& status);

/// The same for the limits of a signature alone: not its queue, its rates or its key of fairness.
void take_limit_units(context& on, std::uint32_t signature);
void free_limit_units(context& on, std::uint32_t signature);

/// failed_precondition if a limit, the queue or a hold does not let it start now.
std::optional<error> check_room(const context& on, task_id id, const v1::TaskStatus& status);

/// resource_exhausted if as many tasks wait in its queue as may. An array counts as one.
std::optional<error> check_queue_room(context& on, const v1::TaskSpec& spec, const std::string& path);

/// invalid_argument for what a spec says of limits, its queue and its keys, and if it asks for more units than a limit
/// ever lets anybody have. Keys that are templates pass. Nothing is wrong while the rules do not know limits.
std::optional<error> check_asks(const context& on, const v1::TaskSpec& spec, const field_path& path);

/// What its settings or its state say of a key has changed.
void reconsider(context& on, limited_key& key);

/// The limit has got a total for all its keys, or has none any more.
void change_total(context& on, const std::string& limit, bool has_total);

/// Call when a hold of this type has begun or ended; an empty type stands for all.
void pause_held_types(context& on, std::string_view type);

/// A hold of a type or a label has begun or ended: what is held waits for no turn of its key of fairness, which gets
/// nothing for that later.
void look_at_holds(context& on);

/// What the caches say of the present, from the tables. After the signatures were loaded.
void load_admission(machine_state& state, const table_reader& tables);

/// Ready tasks of this signature are more by `delta`. See core/admission/admission.hpp.
void count_ready(context& on, std::uint32_t signature, std::int64_t delta);

}  // namespace hive::core
