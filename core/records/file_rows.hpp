#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/records/record_reader.hpp"
#include "hive/v1/files.pb.h"

/// How files and the cache stand in the tables. Hashes in keys are 64 hexadecimal digits.
namespace hive::core {

constexpr std::size_t hash_digits = 64;
inline constexpr std::string_view file_ledger_key = "files";  // in table::meta

/// The first byte of the value of a timer of the kind `files`. One or more hashes follow.
enum class file_timer : char {
  pieces = 'p',         // their hold ends
  tree = 't',           // its hold ends, or its last use has
  cache_entry = 'e',    // it expires
  cache_waiters = 'w',  // the step that ran with this key has ended
};

/// The first byte of a key of table::cache.
enum class cache_row : char {
  entry = 'e',      // key -> CacheEntry
  by_age = 'a',     // created ms | key -> ""; the entries that have files
  by_name = 'n',    // hash of a step's name -> key of its last entry
  runner = 'r',     // key -> the task that does the work now
  waiter = 'w',     // key | task -> ""; exactly the tasks that are blocked behind a runner
  candidate = 'c',  // key | task -> ""; tasks that have missed the cache, and that no worker has
  share_sum = 's'   // array or sub-plan -> see core/records/lineage_digest.hpp
};

inline std::string cache_row_key(cache_row kind, std::string_view rest = {}) {
  return static_cast<char>(kind) + std::string{rest};
}
inline std::string joined(std::string_view first, std::string_view second) {
  return std::string{first} + std::string{second};
}

v1::FileLedger read_file_ledger(const table_reader& tables);
/// These return nothing for a text that is not a hash.
std::optional<v1::PieceRecord> read_piece(const table_reader& tables, std::string_view hash);
std::optional<v1::TreeRecord> read_tree(const table_reader& tables, std::string_view hash);
std::optional<v1::CacheEntry> read_cache_entry(const table_reader& tables, std::string_view cache_key);
/// Of a tree that exists.
v1::TreeListing require_listing(const table_reader& tables, std::string_view hash);
/// The task that runs with this key now; 0: none.
std::uint64_t read_cache_runner(const table_reader& tables, std::string_view cache_key);

/// The distinct pieces of a tree, with their sizes.
std::map<std::string, std::uint32_t> pieces_of(const v1::TreeListing& listing);

/// What follows `prefix` in the keys that start with it, in order.
std::vector<std::string> keys_after(const table_reader& tables, table where, std::string_view prefix,
                                    std::size_t count_max = SIZE_MAX);
inline bool has_key_with(const table_reader& tables, table where, std::string_view prefix) {
  return !keys_after(tables, where, prefix, 1).empty();
}

/// The first byte of an owner in table::file_owner (core/records/hold_rows.hpp). Values are stored: never renumber.
enum class owner_kind : std::uint8_t { result = 2, cache = 3, row = 6 };

inline std::string cache_owner_bytes(std::string_view cache_key) { return joined("\3", cache_key); }

/// Whether the entry was made by a step of this name, or by one of its items.
bool is_entry_of_step(const v1::CacheEntry& entry, std::string_view step_name);

}  // namespace hive::core
