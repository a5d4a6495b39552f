#include "core/tasks/item_values.hpp"

#include <utility>

#include "core/expr/json.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"

namespace hive::core {
namespace {

constexpr std::size_t row_items_max = 64;
constexpr std::size_t row_bytes_max = 4096;  // of values as they count in a budget

}  // namespace

void put_items(table_transaction& tables, std::uint64_t array, const v1::TaskSpec& spec, const item_values& items) {
  v1::TaskSpec shared = spec;
  shared.clear_fan_out();
  tables.put(table::array_value, key{}.u64(array).u32(views::shared_spec_index), shared.SerializeAsString());
  std::uint32_t first = 0;
  while (first < items.list.size()) {
    expr::list part;
    std::uint64_t bytes = 0;
    while (first + part.size() < items.list.size() && part.size() < row_items_max && bytes < row_bytes_max) {
      part.push_back(items.list[first + part.size()]);
      bytes += part.back().bytes();
    }
    const auto count = static_cast<std::uint32_t>(part.size());
    tables.put(table::array_value, key{}.u64(array).u32(first),
               expr::write_json(expr::value{std::move(part)}, expr::whole_double::stored));
    first += count;
  }
}

}  // namespace hive::core
