#include "core/checker/check_labels.hpp"

#include <set>
#include <string>
#include <string_view>

#include "core/records/label_rows.hpp"

namespace hive::core::views {
namespace {

constexpr std::size_t task_label_row_bytes = 16;

/// The rows that the task or array which `row` names should have.
std::set<std::string> label_rows_of_owner(const table_reader& tables, std::string_view row) {
  if (row.size() == task_label_row_bytes) {
    const std::uint64_t id = read_u64(row, 8);
    return task_label_rows(labels_in_spec(tables.get(table::task_spec, key{}.u64(id)).value_or("")), id);
  }
  const std::uint64_t id = read_u64(row, task_label_row_bytes);
  return item_label_rows(tables, id, read_record<v1::Array>(tables, table::array, key{}.u64(id)).value_or(v1::Array{}));
}

}  // namespace

void check_label_index(check_run& run) {
  run.for_each_row(table::task_label, [&](std::string_view row, std::string_view) {
    if (!label_rows_of_owner(run.tables, row).contains(std::string{row}))
      run.violate(check_run::row_name(table::task_label, row) + ": is not a label of its task or array");
  });
  const auto expect_rows = [&](std::uint64_t id, const std::set<std::string>& rows) {
    for (const std::string& row : rows) {
      if (!run.has(table::task_label, row)) run.violate(to_string(task_id{id}) + ": a label is missing in the index");
    }
  };
  run.for_each_row(table::task_spec, [&](std::string_view at, std::string_view spec) {
    expect_rows(read_u64(at, 0), task_label_rows(labels_in_spec(spec), read_u64(at, 0)));
  });
  run.for_each_row(table::array, [&](std::string_view at, std::string_view row) {
    v1::Array array;
    // check_arrays() reports a row that cannot be parsed.
    if (array.ParseFromArray(row.data(), static_cast<int>(row.size())) && array.sweep() != v1::Array::SWEEP_PURGE)
      expect_rows(read_u64(at, 0), item_label_rows(run.tables, read_u64(at, 0), array));
  });
}

}  // namespace hive::core::views
