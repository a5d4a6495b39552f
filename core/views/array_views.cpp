#include "core/views/array_views.hpp"

#include "core/expr/json.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/item_names.hpp"

namespace hive::core::views {

std::optional<v1::ItemCounts> read_item_counts(const table_reader& tables, const v1::TaskStatus& status) {
  if (!status.is_array() || status.array_id() == 0) return std::nullopt;
  const auto array = read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
  return array ? std::optional{counts_of(*array)} : std::nullopt;
}

std::uint32_t read_startable_items(const table_reader& tables, const v1::TaskStatus& status) {
  if (!status.is_array() || status.array_id() == 0) return 0;
  const auto array = read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
  return array ? offered_items(*array) : 0;
}

void describe_array(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status, v1::Task& task) {
  if (auto counts = read_item_counts(tables, status)) *task.mutable_items() = *std::move(counts);
  if (!is_item(status)) return;
  const auto array = read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
  if (!array) return;
  const auto index = static_cast<std::uint32_t>(id - status.array_id());
  task.set_item(expr::write_json(item_reader{tables, status.array_id(), *array}.at(index)));
  task.set_item_index(index);
  task.set_array_task_id(array->task_id());
  if (array->has_names()) task.set_item_name(read_item_name(tables, status.array_id(), index));
  const std::string label = array->has_names() ? task.item_name() : std::to_string(index);
  if (!task.step_name().empty()) task.set_step_name(task.step_name() + "[" + label + "]");
}

}  // namespace hive::core::views
