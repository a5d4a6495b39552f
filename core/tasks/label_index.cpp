#include "core/tasks/label_index.hpp"

#include <set>
#include <string>

#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

void add_missing_label_rows(context& on, const std::set<std::string>& rows) {
  for (const std::string& row : rows) {
    if (!on.tables.get(table::task_label, row)) on.tables.insert(table::task_label, row, {});
  }
}

}  // namespace

void index_labels(context& on, task_id id, const label_list& labels) {
  for (const std::string& row : task_label_rows(labels, id.value)) on.tables.insert(table::task_label, row, {});
}

void reindex_labels(context& on, task_id id, const label_list& labels) {
  const auto stored = on.tables.get(table::task_spec, key{}.u64(id.value));
  std::set<std::string> added = task_label_rows(labels, id.value);
  for (const std::string& row : task_label_rows(labels_in_spec(stored.value_or("")), id.value)) {
    if (added.erase(row) == 0) on.tables.erase(table::task_label, row);
  }
  add_missing_label_rows(on, added);
}

void index_item_labels(context& on, std::uint64_t id, const v1::Array& array) {
  add_missing_label_rows(on, item_label_rows(on.tables, id, array));
}

void unindex_item_labels(context& on, std::uint64_t id, const v1::Array& array) {
  for (const std::string& row : item_label_rows(on.tables, id, array)) on.tables.erase(table::task_label, row);
}

}  // namespace hive::core
