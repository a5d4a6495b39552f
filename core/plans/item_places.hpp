#pragma once

#include "core/admission/array_record.hpp"

/// Internal to core: an item that is under way has a place in the max_parallel of its array and of its plan. A durable
/// function gives its place up when it is suspended, and takes one again when it is offered to a worker.
namespace hive::core {

/// Does not store the array. The item is no longer under way. Returns whether it had a place.
bool leave_under_way(context& on, array_record& array, task_id id);

/// [stores both] A queued item goes back to its array, which starts it before any other.
void set_item_aside(context& on, array_record& array, task_id id, v1::TaskStatus& status, v1::Reason reason);

/// The item has been suspended and stored. May change steps.
void suspend_item(context& on, task_id id, const v1::TaskStatus& status);

/// Gives a queued item a place if it has none. False: none is free, and the item was set aside.
bool regain_item_place(context& on, array_record& array, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
