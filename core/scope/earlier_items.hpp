#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "core/plan_validation/item_lists.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/array.pb.h"
#include "hive/v1/worker.pb.h"

/// A step with `items_of` continues the items of earlier array steps, which are called its sources.
namespace hive::core {

/// Whether the step of this name is a source of the array.
bool takes_items_of(const v1::Array& array, std::string_view step_name);

/// The values and names of a source's items; none if it was skipped.
result<item_values> list_source_items(const table_reader& tables, plan_id plan, const std::string& source);

/// The task of the item of `source` that item `index` of `array` continues. It has no status if it never started. Not
/// set if the source was skipped. Named items match by name, and others by position and value; invalid_argument if
/// there is no match.
result<task_id> find_earlier_item(const table_reader& tables, std::uint64_t array, std::uint32_t index,
                                  const v1::TaskStatus& source);

/// An earlier item that has not completed.
struct unmet_item {
  std::string name;                            // such as "align[S1]"
  v1::Reason reason = v1::REASON_UNSPECIFIED;  // for skipping the later item
};
/// The first such item of item `index` of `array`, whose record is `row`. Errors as find_earlier_item().
result<std::optional<unmet_item>> find_unmet_item(const table_reader& tables, plan_id plan, std::uint64_t array,
                                                  const v1::Array& row, std::uint32_t index);

/// Replaces the input from a whole source with the result of the earlier item. A payload of over `bytes_max` is left
/// for the worker to fetch.
void narrow_input(const table_reader& tables, std::uint64_t array, std::uint32_t index, std::size_t bytes_max,
                  v1::StepInput& input);
/// Does so for all sources in an item's assignment.
void narrow_inputs(const table_reader& tables, std::uint64_t array, const v1::Array& row, v1::TaskAssignment& message);

struct earlier_task {
  task_id id;
  v1::TaskStatus status;
};

/// The item of the step `source` that `item` continues, or that step itself if it has no such item.
std::optional<earlier_task> read_earlier_task(const table_reader& tables, task_id id, const v1::TaskStatus& item,
                                              const std::string& source);

}  // namespace hive::core
