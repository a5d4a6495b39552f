#include "core/scope/array_rows.hpp"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "core/expr/json.hpp"
#include "core/plan_validation/item_lists.hpp"

namespace hive::core {
namespace {

/// Remembers the last few rows by their text, because each item of a row reads it again for its key and its outcome.
result<expr::value> parse_value_row(std::string json) {
  constexpr std::size_t remembered_rows_max = 8;
  constexpr std::size_t remembered_row_bytes_max = 16UL << 10U;
  thread_local std::deque<std::pair<std::string, expr::value>> remembered;
  for (const auto& [text, values] : remembered) {
    if (text == json) return values;
  }
  expr::budget unbounded;  // it was bounded when it was written
  unbounded.work_left = ~std::uint64_t{0};
  auto values = expr::read_item_row(json, unbounded);
  if (!values || json.size() > remembered_row_bytes_max) return values;
  if (remembered.size() == remembered_rows_max) remembered.pop_back();
  remembered.emplace_front(std::move(json), *values);
  return values;
}

}  // namespace

std::uint32_t waiting_items(const v1::Array& row) {
  return row.count() - row.next() + row.again_left() + row.set_aside();
}

bool is_done(const v1::Array& row) { return row.completed() + row.skipped() == row.count(); }

std::uint32_t startable_items(const v1::Array& row) {
  if (row.is_held_up() || row.has_ending() || row.sweep() != v1::Array::SWEEP_UNSPECIFIED) return 0;
  const std::uint32_t waiting = waiting_items(row);
  if (row.max_parallel() == 0) return waiting;
  const std::uint32_t taken = std::min(places_taken(row), row.max_parallel());
  return std::min(waiting, row.max_parallel() - taken);
}

std::uint32_t offered_items(const v1::Array& row) { return row.are_items_queued() ? 0 : startable_items(row); }

bool has_waking_item(const table_reader& tables, std::uint64_t array, const v1::Array& row) {
  if (row.set_aside() == 0 || startable_items(row) == 0) return false;
  const auto index = find_item(tables, array, item_kind::set_aside);
  const auto status = index ? views::read_status(tables, array + *index) : std::nullopt;
  return status && status->journal().is_waking();
}

std::string describe_losses(const v1::Array& row) {
  std::string text;
  const auto add = [&text](std::uint32_t count, const char* what) {
    if (count != 0) text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + what;
  };
  add(row.failed(), "failed");
  add(row.canceled(), "canceled");
  add(waiting_items(row), "not started");
  return text.empty() ? text : std::to_string(row.count()) + (row.count() == 1 ? " item: " : " items: ") + text;
}

v1::ItemCounts counts_of(const v1::Array& row) {
  v1::ItemCounts counts;
  counts.set_total(row.count());
  counts.set_waiting(waiting_items(row));
  counts.set_under_way(row.under_way());
  counts.set_completed(row.completed());
  counts.set_cached(row.cached());
  counts.set_failed(row.failed());
  counts.set_canceled(row.canceled());
  counts.set_skipped(row.skipped());
  return counts;
}

v1::Array read_array(const table_reader& tables, std::uint64_t array) {
  auto row = views::read_record<v1::Array>(tables, table::array, array_key(array));
  if (!row) throw broken_invariant{"the array of " + to_string(task_id{array}) + " has no record"};
  return *std::move(row);
}

void scan_items(const table_reader& tables, std::uint64_t array, item_kind kind, std::uint32_t from,
                const std::function<bool(std::uint32_t index)>& visit) {
  const key first = item_key(array, kind, from);
  tables.scan(table::array_item, first, [&](std::string_view at, std::string_view) {
    return at.substr(0, 9) == first.view().substr(0, 9) && visit(read_u32(at, 9));
  });
}

std::optional<std::uint32_t> find_item(const table_reader& tables, std::uint64_t array, item_kind kind,
                                       std::uint32_t from) {
  std::optional<std::uint32_t> index;
  scan_items(tables, array, kind, from, [&](std::uint32_t found) {
    index = found;
    return false;
  });
  return index;
}

expr::value item_reader::at(std::uint32_t index) {
  if (row_.has_range_first()) return range_item(row_.range_first() + std::int64_t{index}, row_.range_digits());
  if (index < first_ || index - first_ >= values_.size()) {
    std::string json;
    tables_.scan_back(table::array_value, key{}.u64(array_).u32(index + 1),
                      [&](std::string_view at, std::string_view value) {
                        if (read_u64(at, 0) != array_) return false;
                        first_ = read_u32(at, 8);
                        json = value;
                        return false;
                      });
    const auto values = parse_value_row(std::move(json));
    if (!values || !values->is_list() || index < first_ || index - first_ >= values->as_list().size()) {
      throw broken_invariant{"array " + std::to_string(array_) + " has no value for item " + std::to_string(index)};
    }
    values_ = values->as_list();
  }
  return values_[index - first_];
}

}  // namespace hive::core
