#include "core/machine/event_writer.hpp"

#include <string>
#include <utility>
#include <vector>

#include "core/records/event_rows.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/worded_rows.hpp"

namespace hive::core {

void event_writer::load(const table_reader& tables) {
  open_.clear();
  has_changes_ = false;
  tables.scan_back(table::event, {}, [&](std::string_view at, std::string_view row) {
    if (!is_shared_event_row(row)) return false;
    open_first_ = read_u64(at, 0);
    const bool fits = scan_event_row(open_first_, row, 0, [&](v1::Event& event) {
      split_.assign(event);
      open_end_ = event.seq() + 1;
      return open_.add(split_);
    });
    if (!fits) open_.clear();
    return false;
  });
}

void event_writer::add(v1::Event& event, table_transaction& tables) {
  split_.assign(event);
  if (open_.bytes().empty() || event.seq() != open_end_ || !open_.add(split_)) {
    flush(tables);
    open_.clear();
    open_first_ = event.seq();
    open_.add(split_);
  }
  open_end_ = event.seq() + 1;
  has_changes_ = true;
}

void event_writer::append(std::span<v1::Event> events, table_transaction& tables, content_hash* digest) {
  for (v1::Event& event : events) {
    add(event, tables);
    if (digest == nullptr) continue;
    const std::string& pattern = split_.pattern;
    digest->add(may_have_wording(table::event, pattern) ? row_hash_of(without_wording(table::event, pattern))
                                                        : row_hash_of(pattern));
    for (const std::uint64_t number : split_.numbers) digest->add(number);
  }
}

void event_writer::erase_before(std::uint64_t first_kept, table_transaction& tables) {
  flush(tables);
  std::vector<std::uint64_t> rows;
  tables.scan(table::event, {}, [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) >= first_kept) return false;
    rows.push_back(read_u64(at, 0));
    return true;
  });
  if (rows.empty()) return;
  // The last of these rows may also have events that stay.
  const std::string last{tables.get(table::event, key{}.u64(rows.back())).value_or("")};
  for (const std::uint64_t first : rows) tables.erase(table::event, key{}.u64(first));
  event_writer rest;
  scan_event_row(rows.back(), last, first_kept, [&](v1::Event& event) {
    rest.add(event, tables);
    return true;
  });
  rest.flush(tables);
  if (open_first_ < first_kept) load(tables);
}

void event_writer::flush(table_transaction& tables) {
  if (std::exchange(has_changes_, false)) tables.put(table::event, key{}.u64(open_first_), open_.bytes());
}

}  // namespace hive::core
