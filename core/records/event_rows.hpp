#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "core/tables/table.hpp"
#include "hive/v1/event.pb.h"

/// Reads table::event. A row holds one event or several, and its key is the number of the first
/// (docs/internals/storage.md). All functions throw table_error(data_loss) if a row cannot be parsed.
namespace hive::core {

/// A range of event numbers: `end` is the number after the last.
struct event_span {
  std::uint64_t first = 0;
  std::uint64_t end = 0;

  [[nodiscard]] std::uint64_t count() const { return end - first; }
};

/// Called for each event, oldest first; returns false to stop. It may move from the event.
using event_visitor = std::function<bool(v1::Event& event)>;

/// The events in the table; both numbers are 0 if there are none.
event_span stored_events(const table_reader& tables);

/// Visits the events from number `from` on.
void scan_events(const table_reader& tables, std::uint64_t from, const event_visitor& visit);

/// The same for the row whose first event is `first`. Returns false if the visitor has stopped.
bool scan_event_row(std::uint64_t first, std::string_view row, std::uint64_t from, const event_visitor& visit);

/// The number of events in that row.
std::uint64_t count_events(std::uint64_t first, std::string_view row);

/// False for a row of release 1.0.0 or earlier, which is one serialized event.
bool is_shared_event_row(std::string_view row);

}  // namespace hive::core
