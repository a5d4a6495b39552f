#include "core/records/key_holder_rows.hpp"

#include <algorithm>
#include <limits>

#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

/// Whether two rows of the part `by_key` differ only in their order.
bool is_same_unique_key(std::string_view left, std::string_view right) {
  return left.size() == right.size() && left.substr(0, left.size() - 8) == right.substr(0, right.size() - 8);
}

}  // namespace

std::optional<task_id> read_unique_holder(const table_reader& tables, std::string_view unique_key,
                                          std::int64_t now_unix_ms) {
  const auto row = tables.get(table::unique, unique_key);
  if (!row) return std::nullopt;
  const auto until = static_cast<std::int64_t>(read_u64(*row, 8));
  if (until != 0 && until <= now_unix_ms) return std::nullopt;
  return task_id{read_u64(*row, 0)};
}

std::string key_term_row(std::string_view unique_key, std::uint64_t order) {
  std::string row(1, static_cast<char>(key_term_part::by_key));
  return row.append(unique_key).append(key{}.u8(0).u64(order).view());
}

key_term key_term_of(std::string_view at, std::string_view row) {
  return {read_u64(at, at.size() - 8), read_u64(row, 0), read_u64(row, 8), read_u64(row, 16)};
}

std::optional<key_term> last_key_term(const table_reader& tables, std::string_view unique_key) {
  const std::string end = key_term_row(unique_key, std::numeric_limits<std::uint64_t>::max());
  std::optional<key_term> last;
  tables.scan_back(table::last_holder, end, [&](std::string_view at, std::string_view row) {
    if (is_same_unique_key(at, end)) last = key_term_of(at, row);
    return false;
  });
  return last;
}

std::optional<key_term> next_key_term(const table_reader& tables, std::string_view unique_key, std::uint64_t order) {
  const std::string after = key_term_row(unique_key, order);
  std::optional<key_term> next;
  tables.scan(table::last_holder, after + '\0', [&](std::string_view at, std::string_view row) {
    if (is_same_unique_key(at, after)) next = key_term_of(at, row);
    return false;
  });
  return next;
}

std::vector<key_term> read_task_terms(const table_reader& tables, std::uint64_t task) {
  std::vector<key_term> terms;
  scan_prefix(tables, table::last_holder, task_terms_prefix(task), [&](std::string_view at, std::string_view row) {
    terms.push_back({read_u64(at, at.size() - 8), task, read_u64(row, 0), 0});
  });
  return terms;
}

purged_stream read_purged_stream(const table_reader& tables, std::string_view unique_key) {
  const std::string_view row = tables.get(table::purged_stream, unique_key).value_or("");
  return {read_u64(row, 0), read_u64(row, 8), read_u64(row, 16), static_cast<std::int64_t>(read_u64(row, 24))};
}

std::uint64_t last_key_order(const table_reader& tables, std::string_view unique_key) {
  return std::max(last_key_term(tables, unique_key).value_or(key_term{}).order,
                  read_purged_stream(tables, unique_key).order);
}

}  // namespace hive::core
