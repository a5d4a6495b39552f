#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "core/records/label_rows.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: keeps table::task_label in step with the specs.
namespace hive::core {

/// For a task that had no spec of its own.
void index_labels(context& on, task_id id, const label_list& labels);
/// Call before the task's spec is replaced by one with these labels, or erased.
void reindex_labels(context& on, task_id id, const label_list& labels);

/// Call after the array's shared spec is stored, and before it is erased.
void index_item_labels(context& on, std::uint64_t id, const v1::Array& array);
void unindex_item_labels(context& on, std::uint64_t id, const v1::Array& array);

}  // namespace hive::core
