#include "core/records/event_rows.hpp"

#include "core/records/record_reader.hpp"

namespace hive::core {

bool scan_event_row(std::uint64_t first, std::string_view row, std::uint64_t from, const event_visitor& visit) {
  if (first < from) return true;
  auto event = views::parse_record<v1::Event>(table::event, row);
  return visit(*event);
}

void scan_events(const table_reader& tables, std::uint64_t from, const event_visitor& visit) {
  tables.scan(table::event, key{}.u64(from), [&](std::string_view at, std::string_view row) {
    return scan_event_row(read_u64(at, 0), row, from, visit);
  });
}

event_span stored_events(const table_reader& tables) {
  event_span all;
  tables.scan(table::event, {}, [&](std::string_view at, std::string_view) {
    all.first = read_u64(at, 0);
    return false;
  });
  tables.scan_back(table::event, {}, [&](std::string_view at, std::string_view) {
    all.end = read_u64(at, 0) + 1;
    return false;
  });
  return all;
}

}  // namespace hive::core
