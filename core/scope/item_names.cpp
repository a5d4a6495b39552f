#include "core/scope/item_names.hpp"

#include <algorithm>
#include <utility>

#include "core/records/array_value_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t names_a_row = 32;

key names_key(std::uint64_t array, std::uint32_t first) { return key{}.u64(array).u32(item_names_index + first); }

/// Names sort like the paths in their folders: "a-b/x" comes before "a/x".
std::string as_folder(std::string_view name) { return std::string{name} + '/'; }

}  // namespace

void put_item_names(table_transaction& tables, std::uint64_t array, const std::vector<std::string>& names) {
  const auto count = static_cast<std::uint32_t>(names.size());
  std::vector<std::pair<std::string, std::uint32_t>> sorted;
  sorted.reserve(count);
  for (std::uint32_t index = 0; index < count; ++index) sorted.emplace_back(as_folder(names[index]), index);
  std::sort(sorted.begin(), sorted.end());
  for (std::uint32_t first = 0; first < count; first += names_a_row) {
    v1::ItemNames row;
    for (std::uint32_t index = first; index < std::min(count, first + names_a_row); ++index) {
      row.add_names(names[index]);
      row.add_sorted(sorted[index].second);
    }
    tables.put(table::array_value, names_key(array, first), row.SerializeAsString());
  }
}

int name_reader::load(std::uint32_t index) {
  const std::uint32_t first = index - index % names_a_row;
  if (first_ != first) {
    row_ = views::read_record<v1::ItemNames>(tables_, table::array_value, names_key(array_, first))
               .value_or(v1::ItemNames{});
    first_ = first;
  }
  return static_cast<int>(index - first);
}

std::string name_reader::at(std::uint32_t index) {
  const int offset = load(index);
  return offset < row_.names_size() ? row_.names(offset) : std::string{};
}

std::uint32_t name_reader::index_at(std::uint32_t position) {
  const int offset = load(position);
  return offset < row_.sorted_size() ? row_.sorted(offset) : position;
}

std::optional<std::uint32_t> name_reader::find(std::string_view name, std::uint32_t count) {
  const std::string wanted = as_folder(name);
  std::uint32_t low = 0;
  for (std::uint32_t high = count; low < high;) {
    const std::uint32_t middle = low + (high - low) / 2;
    const std::uint32_t index = index_at(middle);
    const std::string found = as_folder(at(index));
    if (found == wanted) return index;
    if (found < wanted) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return std::nullopt;
}

std::string read_item_name(const table_reader& tables, std::uint64_t array, std::uint32_t index) {
  return name_reader{tables, array}.at(index);
}

std::string item_label(const table_reader& tables, std::uint64_t array, std::uint32_t index) {
  const std::string name = read_item_name(tables, array, index);
  return name.empty() ? std::to_string(index) : name;
}

}  // namespace hive::core
