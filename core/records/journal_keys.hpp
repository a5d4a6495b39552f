#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/tables/keys.hpp"
#include "hive/v1/journal.pb.h"

/// The keys of table::journal and table::journal_index.
namespace hive::core {

// These limits are part of the rules: changing one needs a new rules level.
inline constexpr std::size_t entry_name_bytes_max = 128;
inline constexpr std::size_t digest_bytes_max = 32;
inline constexpr std::size_t error_fields_bytes_max = 16 << 10;
inline constexpr std::size_t step_arguments_bytes_max = 1 << 10;
inline constexpr std::uint32_t timed_out_tries_max = 10;
/// The due time of a step that waits for an operator: the end of the year 9999. It has no timer.
inline constexpr std::int64_t stalled_due_unix_ms = 253'402'300'799'000;
inline constexpr std::uint32_t journal_entries_max = 100'000;
inline constexpr std::uint64_t journal_bytes_max = 256ULL << 20;
inline constexpr std::uint32_t untaken_signals_max = 10'000;
inline constexpr std::uint64_t untaken_bytes_max = 32ULL << 20;

/// A task has one journal at a time. Those of earlier generations are on their way out.
struct journal_id {
  std::uint64_t task = 0;
  std::uint32_t generation = 0;
};
inline journal_id journal_of(std::uint64_t task, const v1::TaskStatus& status) {
  return {task, status.journal().generation()};
}
inline key journal_prefix(journal_id journal) { return key{}.u64(journal.task).u32(journal.generation); }
inline constexpr std::size_t journal_prefix_bytes = 12;

/// The parts of table::journal_index. Each key is the journal's prefix, this letter, and what the comment says.
enum class journal_part : std::uint8_t {
  await = 'a',       // nothing -> needs_all | (size u8 | packed key)...: awaited entries that are not marked yet
  about = 'b',       // packed key of a call | number -> packed key; the steps that read its child's id or signal it
  cancel = 'c',      // nothing -> the packed key at which a cancel goes on through the open entries
  undo = 'd',        // packed key -> nothing; exactly the entries that undo others
  ended = 'e',       // nothing -> ended_stop: the cancel that a retry of a workflow must not take back
  signal_key = 'k',  // level 20 only: idempotency key -> the signal's count; stored under the NEXT generation
  number = 'n',      // number -> outcome | packed key; exactly the closed entries
  open = 'o',        // packed key -> open_mark; exactly the open entries
  retry = 'r',       // nothing -> the part ('o' or 'n') and key at which a retry goes on, or refused_retry
  sent = 's',        // name -> the count of the last signal that was sent
  due = 't',         // due time | packed key -> ""; exactly the open entries that have a due time
  untaken = 'u',     // packed key -> number | size of the value | flag; see core/records/untaken_signals.hpp
  replaced = 'x',    // nothing -> the rerun that has taken this task's place, or its parent if a retry of that did
};
inline key index_prefix(journal_id journal, journal_part part) {
  return journal_prefix(journal).u8(static_cast<std::uint8_t>(part));
}

/// What the index says of an open entry.
struct open_mark {
  std::uint32_t attempt = 0;       // that awaited it last; 0: none
  std::uint32_t after_number = 0;  // the journal's last number when the entry was opened
  bool is_shielded = false;        // stored only if true

  static open_mark of(std::string_view row) {
    return {read_u32(row, 0), read_u32(row, 4), read_number(row, 8, 1) != 0};
  }
  [[nodiscard]] key row() const {
    key made = key{}.u32(attempt).u32(after_number);
    return is_shielded ? made.u8(1) : made;
  }
};

inline v1::JournalKey make_journal_key(v1::JournalKey::Kind kind, std::string_view name, std::uint32_t count) {
  v1::JournalKey made;
  made.set_kind(kind);
  made.set_name(std::string{name});
  made.set_count(count);
  return made;
}

/// kind | name | 0 | count. Names have no control characters, so the entries of a name are adjacent and in order.
inline key pack_key(const v1::JournalKey& entry) {
  return key{}.u8(static_cast<std::uint8_t>(entry.kind())).bytes(entry.name()).u8(0).u32(entry.count());
}
inline v1::JournalKey unpack_key(std::string_view packed) {
  constexpr std::size_t fixed_bytes = 6;
  if (packed.size() < fixed_bytes) return {};
  return make_journal_key(static_cast<v1::JournalKey::Kind>(read_number(packed, 0, 1)),
                          packed.substr(1, packed.size() - fixed_bytes), read_u32(packed, packed.size() - 4));
}

inline key entry_row(journal_id journal, const v1::JournalKey& entry) {
  return journal_prefix(journal).bytes(pack_key(entry));
}
inline key index_row(journal_id journal, journal_part part, const v1::JournalKey& entry) {
  return index_prefix(journal, part).bytes(pack_key(entry));
}
inline key number_row(journal_id journal, std::uint32_t number) {
  return index_prefix(journal, journal_part::number).u32(number);
}
inline key about_row(journal_id journal, const v1::JournalEntry& step) {
  return index_row(journal, journal_part::about, step.about_call()).u32(step.number());
}
inline key due_row(journal_id journal, const v1::JournalEntry& entry) {
  return index_prefix(journal, journal_part::due).time(entry.due_unix_ms()).bytes(pack_key(entry.key()));
}

}  // namespace hive::core
