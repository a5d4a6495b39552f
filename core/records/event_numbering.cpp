#include "core/records/event_numbering.hpp"

#include <algorithm>
#include <cstddef>
#include <string>

#include "core/tables/keys.hpp"

namespace hive::core {
namespace {

constexpr std::string_view skipped_events_key = "skipped_events";
constexpr std::size_t skipped_span_bytes = 16;

}  // namespace

event_numbering::event_numbering(const table_reader& tables) {
  const std::string_view row = tables.get(table::meta, skipped_events_key).value_or("");
  if (row.size() % skipped_span_bytes != 0) throw table_error(errc::data_loss, "meta skipped_events is truncated");
  for (std::size_t at = 0; at < row.size(); at += skipped_span_bytes)
    skipped_.push_back({read_u64(row, at), read_u64(row, at + 8)});
}

std::uint64_t event_numbering::position_of(std::uint64_t seq) const {
  std::uint64_t position = seq;
  for (const event_span& span : skipped_) position -= std::min(seq, span.end) - std::min(seq, span.first);
  return position;
}

std::uint64_t event_numbering::seq_at(std::uint64_t position) const {
  std::uint64_t seq = position;
  for (const event_span& span : skipped_) {
    if (seq >= span.first) seq += span.count();
  }
  return seq;
}

std::uint64_t event_numbering::count(std::uint64_t first, std::uint64_t end) const {
  return end <= first ? 0 : position_of(end) - position_of(first);
}

std::uint64_t event_numbering::after(std::uint64_t seq, std::uint64_t events) const {
  return seq_at(position_of(seq) + events);
}

std::uint64_t event_numbering::before(std::uint64_t seq, std::uint64_t events) const {
  const std::uint64_t position = position_of(seq);
  return seq_at(position - std::min(position, events));
}

event_span skip_event_numbers(table_transaction& tables, event_span log, std::uint64_t next) {
  if (next <= log.end) return log;
  std::string row{tables.get(table::meta, skipped_events_key).value_or("")};
  row += key{}.u64(log.end).u64(next).view();
  tables.put(table::meta, skipped_events_key, row);
  return {log.count() == 0 ? next : log.first, next};
}

}  // namespace hive::core
