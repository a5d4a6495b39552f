#pragma once

#include <string>

#include "core/state/machine_state.hpp"

/// Internal to core: keeps small requests from starving a large one.
///
/// A request that is about to start may overtake a larger one that is ahead of it and does not fit. Once that one has
/// waited for the key's `reserve_after_ms`, its units are reserved instead: others start only on what is left beside
/// them. A key has at most one reservation, in its row of table::limit_key. It ends when a request of its signature
/// starts, when its task stops waiting, or when a review finds that something other than units keeps the task back.
///
/// A request for several limits is overtaken in the same way when they are never free at once. It gets a reservation
/// only while later requests wait for the limits that it lacks, so one that merely waits for its own key keeps nothing
/// idle.
///
/// Reservations cannot deadlock: whoever has one may use all reserved units, and so may the steps of plans that hold
/// limits, which free nothing until those steps have run.
///
/// The keys of limits and their totals reserve units. For the resources of workers, see worker_reservations.hpp.
namespace hive::core {

/// A place that can be compared with those of other queues. The priorities of plans do not age.
ready_place present_place(const context& on, const signature_table::entry& signature, const ready_place& place,
                          bool is_plan);
/// When the task has waited long enough for a reservation of this key.
std::int64_t reservation_due(const limited_key& key, const v1::TaskStatus& status);
/// After a reservation, small requests get as much time as they had before it.
std::int64_t end_of_pause(const context& on, const limited_key& key);
/// Stores a new reservation for the task in the row of a key. `reservation` says what is reserved.
void begin_reservation(context& on, const std::string& row, task_id id, std::uint32_t signature,
                       v1::Reservation& reservation);

/// A signature with ready tasks, or a plan of that signature, waits at `place` from now on, or not any more.
void add_waiter(const signature_table::entry& signature, const ready_place& place);
void remove_waiter(const signature_table::entry& signature, const ready_place& place);

/// A request of `taker` is about to start from `place`. True if that has caused a reservation for another one, which
/// may have left no room for it.
bool reserve_for_overtaken(context& on, const signature_table::entry& taker, const ready_place& place, bool is_plan);

/// A request of this signature has taken its units.
void use_reservations(context& on, const signature_table::entry& signature);
/// The task waits no more.
void cancel_reservations(context& on, const signature_table::entry& signature, task_id id);
/// Units of a key with a reservation have come back.
void note_freed_units(context& on, const limited_key& key);

/// Decides whether the reservation in `state` stays, and when the key is looked at next. Does not store.
void review_reservation(context& on, const std::string& row, v1::LimitKey& state);

}  // namespace hive::core
