#pragma once

#include "core/admission/array_record.hpp"
#include "core/state/plan_record.hpp"

/// Internal to core: a plan lets at most max_parallel of its steps be under way at a time. A step has its place from
/// the moment that it is ready until it has ended; attempts that fail or get lost keep it.
namespace hive::core {

/// False, and the step stored: it waits for a place. Always true in plans without max_parallel.
bool take_place(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status);

/// Does not store the step.
void leave_place(plan_record& plan, v1::TaskStatus& status);

/// Of an array whose plan lets only so many steps be under way, each item takes a place in its stead. False: there is
/// none, and the array waits for one.
bool take_item_place(context& on, array_record& array, const v1::TaskStatus& status);
/// An item is not under way any more: others may have its place.
void leave_item_place(context& on, const v1::Array& row, plan_id plan);

/// Gives free places to the steps that wait, the lowest index first; at most limits.release_steps_max at once, the rest
/// by a timer of kind plan_sweep.
void fill_places(context& on, plan_record& plan);

}  // namespace hive::core
