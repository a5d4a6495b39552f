#pragma once

#include <cstdint>
#include <span>

#include "core/records/event_row_format.hpp"
#include "core/tables/content_hash.hpp"
#include "core/tables/table.hpp"

namespace hive::core {

/// Writes table::event. Rules only number their events and advance meta first_event. The machine
/// calls this after a command has succeeded, so there is nothing to undo.
///
/// The newest row stays open until it is full, so the rows do not depend on where entries or commits end. They do
/// depend on the length of hive's wording, which differs between versions. No rule and no digest may therefore see the
/// rows.
class event_writer {
 public:
  /// Continues the newest row of these tables.
  void load(const table_reader& tables);

  /// Appends the events, which are unchanged afterwards, and adds them to `digest` unless that is null.
  void append(std::span<v1::Event> events, table_transaction& tables, content_hash* digest);

  /// Erases the events before number `first_kept`.
  void erase_before(std::uint64_t first_kept, table_transaction& tables);

  /// Writes the open row if it has changed.
  void flush(table_transaction& tables);

 private:
  void add(v1::Event& event, table_transaction& tables);

  event_row open_;
  std::uint64_t open_first_ = 0;  // the number of its first event
  std::uint64_t open_end_ = 0;    // the number after its last; an event with another one starts a new row
  bool has_changes_ = false;
  split_event split_;  // of the last add()
};

}  // namespace hive::core
