#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// Who holds a unique key (table::unique), and who held it before (table::last_holder).
namespace hive::core {

/// A holder keeps the idempotency keys of this many merged requests, so that one command can purge them. The newest
/// stay, because their senders may still repeat them.
inline constexpr std::uint64_t merged_keys_max = 1'000;

/// The task that holds the key at this time.
std::optional<task_id> read_unique_holder(const table_reader& tables, std::string_view unique_key,
                                          std::int64_t now_unix_ms);

/// A period in which a task that has something to read held a key. A task gets another term if it is retried after
/// another one had the key.
struct key_term {
  std::uint64_t order = 0;  // grows from term to term of a key, even if all earlier ones were purged
  std::uint64_t task = 0;
  std::uint64_t stream_offset = 0;   // the first item of the task's stream that belongs to this term
  std::uint64_t previous_order = 0;  // of the key's last term when this one began; 0: none
};

/// Each key of table::last_holder is this letter, and what the comment says.
enum class key_term_part : std::uint8_t {
  by_key = 'k',   // unique key | 0 | order -> task | stream offset | previous order
  by_task = 't',  // task | order -> stream offset
};

std::string key_term_row(std::string_view unique_key, std::uint64_t order);
inline key task_terms_prefix(std::uint64_t task) {
  return key{}.u8(static_cast<std::uint8_t>(key_term_part::by_task)).u64(task);
}
/// Reads a row of the part `by_key`.
key_term key_term_of(std::string_view at, std::string_view row);

std::optional<key_term> last_key_term(const table_reader& tables, std::string_view unique_key);
/// The first term that comes after `order`.
std::optional<key_term> next_key_term(const table_reader& tables, std::string_view unique_key, std::uint64_t order);
/// A task's terms in order, without `previous_order`.
std::vector<key_term> read_task_terms(const table_reader& tables, std::uint64_t task);

/// A row of table::purged_stream: the end of the newest purged term of a key that had items. Any reader before this
/// place has missed some.
struct purged_stream {
  std::uint64_t order = 0;  // of the term; 0: the key has no such row
  std::uint64_t task = 0;
  std::uint64_t end_offset = 0;
  std::int64_t expiry_unix_ms = 0;

  [[nodiscard]] key row() const { return key{}.u64(order).u64(task).u64(end_offset).time(expiry_unix_ms); }
};

purged_stream read_purged_stream(const table_reader& tables, std::string_view unique_key);
/// The order of the newest term that the key is known to have had, or 0.
std::uint64_t last_key_order(const table_reader& tables, std::string_view unique_key);

}  // namespace hive::core
