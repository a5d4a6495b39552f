#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "core/records/record_reader.hpp"

/// The rows of table::call, which remembers the answers to calls:
///
///     'a' | stored ms | id -> ""          the calls, oldest first
///     'c' | id             -> CallRecord
///     't'                  -> CallTotals  stays when the last call is forgotten
///
/// The limits below decide what a command writes, so a change needs a new rules level.
namespace hive::core {

inline constexpr std::int64_t call_retention_ms = 3'600'000;
/// Beyond either total, the oldest calls are forgotten early.
inline constexpr std::uint64_t calls_max = 100'000;
inline constexpr std::uint64_t calls_bytes_max = 32ULL << 20U;
/// Of the outcomes or the refusal of one call.
inline constexpr std::size_t call_answer_bytes_max = 256U << 10U;
/// An id from HTTP, and the suffixes that tell the parts of a request apart.
inline constexpr std::size_t stored_call_id_bytes_max = 96;

inline constexpr std::string_view call_age_prefix = "a";
inline constexpr std::string_view call_record_prefix = "c";
inline constexpr std::string_view call_totals_key = "t";

inline key call_record_key(std::string_view id) { return key{}.bytes(call_record_prefix).bytes(id); }
inline key call_age_key(std::int64_t stored_unix_ms, std::string_view id) {
  return key{}.bytes(call_age_prefix).time(stored_unix_ms).bytes(id);
}

/// What a record counts towards calls_bytes_max. The constant stands for its keys. It also bounds how many small
/// records must go to make room for a large one.
constexpr std::uint64_t call_weight(std::size_t record_bytes) { return record_bytes + 128; }

inline std::optional<v1::CallRecord> read_call(const table_reader& tables, std::string_view id) {
  return views::read_record<v1::CallRecord>(tables, table::call, call_record_key(id));
}

inline v1::CallTotals read_call_totals(const table_reader& tables) {
  return views::read_record<v1::CallTotals>(tables, table::call, call_totals_key).value_or(v1::CallTotals{});
}

}  // namespace hive::core
