#pragma once

#include <cstdint>
#include <vector>

#include "core/admission/worker_room.hpp"

/// Internal to core: classes of requests.
///
/// Tasks of about the same size and run timeout share a signature, whose needs are lower bounds. When a worker has room
/// for the class but not for its first task, that task moves to a narrower class for which the worker has no room. It
/// keeps its priority and age. So it hides no smaller task, and the next offer does not look at it again.
namespace hive::core {

/// Gives the task a signature that is a changed copy of its own, without limits. The task must not be in line.
void take_changed_signature(context& on, v1::TaskStatus& status, v1::Signature record);

/// The exact request of a queued task, or of the next item of an array.
std::vector<resource_request> variants_of(const v1::TaskSpec& spec, const v1::TaskStatus& status);

/// Moves a task that `room` does not admit to a class that it does not admit either. False, and nothing changes, if
/// there are too many signatures. Stores.
bool narrow_class(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec, const worker_room& room);
/// Moves the task to the class of its exact size. Otherwise as narrow_class().
bool make_class_exact(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec);

/// Call when a task with needs is queued again: a request that has grown shrinks after a retry by hand. May store.
void widen_class(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
