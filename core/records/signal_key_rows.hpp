#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// The rows of table::signal_key: the idempotency keys of the signals that a task has received.
namespace hive::core {

// These limits are part of the rules: changing one needs a new rules level.
inline constexpr std::int64_t signal_key_retention_ms = 24LL * 3'600'000;
/// Beyond this many keys of one task, the oldest is forgotten early. Two full journals have fewer.
inline constexpr std::uint32_t signal_keys_max = 1'000'000;

/// Each key is the task, this letter, and what the comment says.
enum class signal_key_part : std::uint8_t {
  age = 'a',    // generation | time | idempotency key -> ""
  sent = 'k',   // idempotency key -> sent_signal
  total = 'n',  // nothing -> the number of the task's keys
};
inline key signal_key_prefix(std::uint64_t task, signal_key_part part) {
  return key{}.u64(task).u8(static_cast<std::uint8_t>(part));
}

/// The signal that was first sent with an idempotency key.
struct sent_signal {
  std::uint32_t count = 0;
  std::uint64_t value_hash = 0;
  std::string name;

  static sent_signal of(std::string_view row) {
    constexpr std::size_t name_offset = 12;
    return {read_u32(row, 0), read_u64(row, 4), std::string{row.size() > name_offset ? row.substr(name_offset) : ""}};
  }
  [[nodiscard]] key row() const { return key{}.u32(count).u64(value_hash).bytes(name); }
};

/// The key of a row of the part `age`.
struct signal_key_age {
  std::uint32_t generation = 0;
  std::int64_t sent_unix_ms = 0;
  std::string idempotency_key;

  static signal_key_age of(std::string_view at) {
    constexpr std::size_t key_offset = 21;
    return {read_u32(at, 9), static_cast<std::int64_t>(read_u64(at, 13)),
            std::string{at.size() > key_offset ? at.substr(key_offset) : ""}};
  }
  [[nodiscard]] key row(std::uint64_t task) const {
    return signal_key_prefix(task, signal_key_part::age).u32(generation).time(sent_unix_ms).bytes(idempotency_key);
  }
  /// A key is kept for its own journal and the next, however old it is. The signal may have moved on to that one.
  [[nodiscard]] bool can_expire_in(std::uint32_t present_generation) const {
    return generation + 1 < present_generation;
  }
};

inline key sent_signal_row(std::uint64_t task, std::string_view idempotency_key) {
  return signal_key_prefix(task, signal_key_part::sent).bytes(idempotency_key);
}

inline std::uint32_t count_signal_keys(const table_reader& tables, std::uint64_t task) {
  const auto row = tables.get(table::signal_key, signal_key_prefix(task, signal_key_part::total));
  return row ? read_u32(*row, 0) : 0;
}

}  // namespace hive::core
