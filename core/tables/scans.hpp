#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <google/protobuf/message_lite.h>

#include "core/tables/table.hpp"

// The usual ways to read a range of rows. As in table_reader::scan(), a visitor must not change any table.
namespace hive::core {

/// Throws table_error(data_loss) if `row`, a value of this table, cannot be parsed.
inline void parse_row(table where, std::string_view row, google::protobuf::MessageLite& record) {
  if (record.ParseFromArray(row.data(), static_cast<int>(row.size()))) return;
  const std::string name{table_names[static_cast<std::size_t>(where)]};
  throw table_error(errc::data_loss, "table " + name + ": a record cannot be parsed");
}

template <class Record>
Record parse_row(table where, std::string_view row) {
  Record record;
  parse_row(where, row, record);
  return record;
}

/// Calls `visit(key, value)` for the rows whose keys start with `prefix`, in order. If it returns a bool, false ends
/// the scan.
template <class Visit>
void scan_prefix(const table_reader& tables, table where, std::string_view prefix, const Visit& visit) {
  tables.scan(where, prefix, [&](std::string_view at, std::string_view value) {
    if (!at.starts_with(prefix)) return false;
    if constexpr (std::is_void_v<decltype(visit(at, value))>) {
      visit(at, value);
      return true;
    } else {
      return visit(at, value);
    }
  });
}

/// Calls `visit(record)` for each row of a table, in the same way.
template <class Record, class Visit>
void scan_records(const table_reader& tables, table where, const Visit& visit) {
  scan_prefix(tables, where, {},
              [&](std::string_view, std::string_view row) { return visit(parse_row<Record>(where, row)); });
}

/// The first `count_max` keys that start with `prefix`.
inline std::vector<std::string> keys_with_prefix(const table_reader& tables, table where, std::string_view prefix,
                                                 std::size_t count_max = SIZE_MAX) {
  std::vector<std::string> keys;
  scan_prefix(tables, where, prefix, [&](std::string_view at, std::string_view) {
    if (keys.size() < count_max) keys.emplace_back(at);
    return keys.size() < count_max;
  });
  return keys;
}

inline std::uint64_t count_with_prefix(const table_reader& tables, table where, std::string_view prefix) {
  std::uint64_t count = 0;
  scan_prefix(tables, where, prefix, [&count](std::string_view, std::string_view) { ++count; });
  return count;
}

/// The first key that is not less than `from`.
inline std::optional<std::string> first_key(const table_reader& tables, table where, std::string_view from = {}) {
  std::optional<std::string> found;
  tables.scan(where, from, [&found](std::string_view at, std::string_view) {
    found = at;
    return false;
  });
  return found;
}

}  // namespace hive::core
