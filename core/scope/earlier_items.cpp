#include "core/scope/earlier_items.hpp"

#include <algorithm>
#include <utility>

#include "core/expr/json.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/item_names.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t earlier_result_bytes_max = 16UL << 10U;  // of one source, in an assignment

result<v1::TaskStatus> read_source(const table_reader& tables, plan_id plan, const std::string& name) {
  const auto spec = views::read_plan(tables, plan.value);
  const auto index = tables.get(table::plan_step_name, key{}.u64(plan.value).bytes(name));
  auto status =
      spec && index ? views::read_status(tables, spec->first_step_task_id() + read_u32(*index, 0)) : std::nullopt;
  if (!status || !status->is_array()) return invalid_field("items_of", in_quotes(name) + " is not a step with items");
  return *std::move(status);
}

error no_earlier_item(const table_reader& tables, const v1::TaskStatus& source, const std::string& which) {
  const auto step = views::read_step(tables, source.plan_id(), source.step_index());
  return invalid_field("items_of", "step " + in_quotes(step ? step->name() : "") + " has no item " + which);
}

}  // namespace

bool takes_items_of(const v1::Array& array, std::string_view step_name) {
  return std::find(array.items_of().begin(), array.items_of().end(), step_name) != array.items_of().end();
}

result<item_values> list_source_items(const table_reader& tables, plan_id plan, const std::string& source) {
  const auto status = read_source(tables, plan, source);
  if (!status) return status.failure();
  item_values items;
  if (status->array_id() == 0) return items;
  const v1::Array row = read_array(tables, status->array_id());
  items.count = row.count();
  items.range_digits = row.range_digits();
  if (row.has_range_first()) items.range_first = row.range_first();
  item_reader values{tables, status->array_id(), row};
  for (std::uint32_t index = 0; !row.has_range_first() && index < row.count(); ++index)
    items.list.push_back(values.at(index));
  name_reader names{tables, status->array_id()};
  for (std::uint32_t index = 0; row.has_names() && index < row.count(); ++index) items.names.push_back(names.at(index));
  return items;
}

result<task_id> find_earlier_item(const table_reader& tables, std::uint64_t array, std::uint32_t index,
                                  const v1::TaskStatus& source) {
  const std::uint64_t earlier = source.array_id();
  if (earlier == 0) return task_id{};
  const v1::Array theirs = read_array(tables, earlier);
  if (const std::string name = read_item_name(tables, array, index); !name.empty() && theirs.has_names()) {
    name_reader names{tables, earlier};
    const auto found = names.at(index) == name ? std::optional{index} : names.find(name, theirs.count());
    if (!found) return no_earlier_item(tables, source, "named " + in_quotes(name));
    return task_id{earlier + *found};
  }
  const v1::Array own = read_array(tables, array);
  const std::string value = expr::write_json(item_reader{tables, array, own}.at(index));
  if (index < theirs.count() && expr::write_json(item_reader{tables, earlier, theirs}.at(index)) == value)
    return task_id{earlier + index};
  return no_earlier_item(tables, source,
                         in_quotes(value) + " at index " + std::to_string(index) +
                             "; to match items by name, give each earlier step a name_by");
}

result<std::optional<unmet_item>> find_unmet_item(const table_reader& tables, plan_id plan, std::uint64_t array,
                                                  const v1::Array& row, std::uint32_t index) {
  std::optional<unmet_item> unmet;
  for (const std::string& name : row.items_of()) {
    const auto source = read_source(tables, plan, name);
    if (!source) return source.failure();
    const auto id = find_earlier_item(tables, array, index, *source);
    if (!id) return id.failure();
    // As with any need, a source on a branch that was not taken holds nothing back.
    if (!id->is_set() && source->state() == v1::TASK_STATE_SKIPPED) continue;
    const v1::TaskStatus item = views::read_status(tables, id->value).value_or(v1::TaskStatus{});
    if (unmet || item.state() == v1::TASK_STATE_COMPLETED) continue;
    const bool is_passed_over = item.state() == v1::TASK_STATE_SKIPPED && item.reason() != v1::REASON_UPSTREAM_FAILED;
    unmet = {name + "[" + item_label(tables, array, index) + "]",
             is_passed_over ? v1::REASON_BRANCH_NOT_TAKEN : v1::REASON_UPSTREAM_FAILED};
  }
  return unmet;
}

void narrow_input(const table_reader& tables, std::uint64_t array, std::uint32_t index, std::size_t bytes_max,
                  v1::StepInput& input) {
  const auto source = views::read_status(tables, input.task_id());
  if (!source || source->array_id() == 0) return;
  const auto item = find_earlier_item(tables, array, index, *source);
  v1::StepInput narrowed;
  narrowed.set_step_name(input.step_name());
  if (item) narrowed.set_task_id(item->value);  // without a match, the later item fails before it starts
  if (auto left = views::read_record<v1::TaskResult>(tables, table::task_result, key{}.u64(narrowed.task_id()))) {
    narrowed.set_is_truncated(left->payload().size() > bytes_max);
    if (narrowed.is_truncated()) left->clear_payload();
    *narrowed.mutable_result() = *std::move(left);
  }
  input = std::move(narrowed);
}

void narrow_inputs(const table_reader& tables, std::uint64_t array, const v1::Array& row, v1::TaskAssignment& message) {
  if (row.items_of().empty()) return;
  for (v1::StepInput& input : *message.mutable_inputs()) {
    if (takes_items_of(row, input.step_name()))
      narrow_input(tables, array, message.item_index(), earlier_result_bytes_max, input);
  }
}

std::optional<earlier_task> read_earlier_task(const table_reader& tables, task_id id, const v1::TaskStatus& item,
                                              const std::string& source) {
  const auto index = tables.get(table::plan_step_name, key{}.u64(item.plan_id()).bytes(source));
  if (!index) return std::nullopt;
  const std::uint32_t source_index = read_u32(*index, 0);
  const task_id step_id{read_array(tables, item.array_id()).task_id() - item.step_index() + source_index};
  auto step = views::read_status(tables, step_id.value);
  if (!step) return std::nullopt;
  const auto found =
      find_earlier_item(tables, item.array_id(), static_cast<std::uint32_t>(id.value - item.array_id()), *step);
  auto earlier = found && found->is_set() ? views::read_status(tables, found->value) : std::nullopt;
  return earlier ? earlier_task{*found, *std::move(earlier)} : earlier_task{step_id, *std::move(step)};
}

}  // namespace hive::core
