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
  tried = 'd',     // unique key -> the task whose retry would take it | the last dry run that found this
  merged = 'i',    // task | the row in table::idempotency of another request that leads to it -> nothing
  by_key = 'k',    // unique key | 0 | order -> task | stream offset | previous order
  moved = 'm',     // an unfinished run of a schedule -> the event number at which it was last given a queue
  newest = 'n',    // unique key -> the last task that was created with `replace` or `restart`
  replaced = 'r',  // task -> nothing
  by_task = 't',   // task | order -> stream offset
};

std::string key_term_row(std::string_view unique_key, std::uint64_t order);
/// A task's row in a part whose keys begin with a task, or the prefix of its rows.
inline key row_of_task(key_term_part part, std::uint64_t task) {
  return key{}.u8(static_cast<std::uint8_t>(part)).u64(task);
}
/// A unique key's row in the part `tried` or `newest`. Its value begins with a task, and it is erased with that task.
inline std::string row_of_unique_key(key_term_part part, const std::string& unique_key) {
  return static_cast<char>(part) + unique_key;
}
inline key task_terms_prefix(std::uint64_t task) { return row_of_task(key_term_part::by_task, task); }
/// Reads a row of the part `by_key`.
key_term key_term_of(std::string_view at, std::string_view row);

std::optional<key_term> last_key_term(const table_reader& tables, std::string_view unique_key);
/// The first term that comes after `order`.
std::optional<key_term> next_key_term(const table_reader& tables, std::string_view unique_key, std::uint64_t order);
/// A task's terms in order, without `previous_order`.
std::vector<key_term> read_task_terms(const table_reader& tables, std::uint64_t task);

}  // namespace hive::core
