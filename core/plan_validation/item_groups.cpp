#include "core/plan_validation/item_groups.hpp"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/nearest_name.hpp"
#include "core/expr/file_value.hpp"
#include "core/expr/json.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Sorts numbers by value, text by its bytes and files by name. Only equal cells have equal keys.
struct cell_key {
  double number = 0;
  std::string text;
  std::string json;

  auto operator<=>(const cell_key&) const = default;
};

using row_key = std::vector<cell_key>;

struct keyed_row {
  row_key order;
  expr::value record;
};

cell_key key_of_cell(const expr::value& cell) {
  cell_key made;
  if (cell.is_int()) made.number = static_cast<double>(cell.as_int());
  if (cell.is_double()) made.number = cell.as_double();
  made.text = cell.is_string() ? cell.as_string() : expr::file_name_of(cell);
  const bool may_have_keys = cell.is_map() || cell.is_list();
  made.json = expr::write_json(cell, may_have_keys ? expr::whole_double::by_value : expr::whole_double::stored);
  return made;
}

result<row_key> key_of_columns(const expr::list& records, std::size_t index,
                               const google::protobuf::RepeatedPtrField<std::string>& columns, const char* field) {
  const expr::value& record = records[index];
  const std::string subject = "the item at index " + std::to_string(index);
  if (!record.is_map())
    return invalid_field(field, subject + " must be a record, got " + std::string{record.type_name()});
  row_key made;
  for (const std::string& column : columns) {
    if (!record.as_map().contains(column)) {
      std::vector<std::string> known;
      for (const auto& cell : record.as_map()) known.push_back(cell.first);
      return invalid_field(field, subject + " has no column " + in_quotes(column) + did_you_mean(column, known));
    }
    made.push_back(key_of_cell(record.member(column)));
  }
  return made;
}

/// The names of files come first, so that an edit of a file or of a comment rarely moves a row.
void add_tie_breakers(const expr::map& record, row_key& order) {
  for (const auto& [column, cell] : record) {
    if (expr::is_file(cell)) order.push_back(key_of_cell(expr::file_name_of(cell)));
  }
  for (const auto& [column, cell] : record) {
    order.push_back(key_of_cell(column));
    order.push_back(key_of_cell(cell));
  }
}

expr::value make_group(const v1::FanOut& fan_out, std::vector<keyed_row> rows) {
  std::ranges::stable_sort(rows, {}, &keyed_row::order);
  expr::list records;
  for (keyed_row& row : rows) records.push_back(std::move(row.record));
  expr::map group;
  for (const std::string& column : fan_out.group_by()) group[column] = records.front().member(column);
  group["rows"] = std::move(records);
  return group;
}

}  // namespace

result<expr::list> group_records(const v1::FanOut& fan_out, const expr::list& records, expr::budget& cost) {
  std::map<row_key, std::vector<keyed_row>> groups;
  for (std::size_t index = 0; index < records.size(); ++index) {
    const expr::value& record = records[index];
    if (!cost.spend(1) || !cost.spend_bytes(record.bytes())) return expr::out_of_work(cost);
    auto group = key_of_columns(records, index, fan_out.group_by(), "group_by");
    if (!group) return group.failure();
    auto order = key_of_columns(records, index, fan_out.order_by(), "order_by");
    if (!order) return order.failure();
    add_tie_breakers(record.as_map(), *order);
    groups[*std::move(group)].push_back({*std::move(order), record});
  }
  expr::list items;
  for (auto& group : groups) items.push_back(make_group(fan_out, std::move(group.second)));
  return items;
}

}  // namespace hive::core
