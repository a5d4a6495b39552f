#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: how the entries of the step cache come and go, and who runs or waits with a key.
namespace hive::core {

/// Keeps the result of a step that a worker has completed, in place of an entry with its key.
void put_cache_entry(context& on, task_id id, const v1::TaskStatus& status);
/// The entry with this key, unless it has expired, is older than the step's policy allows, or is for another queue.
std::optional<v1::CacheEntry> find_fresh_entry(const context& on, std::string_view cache_key, const v1::TaskSpec& spec);
/// "build", or "build[3]" for an item.
std::string cached_step_name(const context& on, task_id id, const v1::TaskStatus& status, const v1::PlanStep& step);
std::int64_t ttl_ms_of(const v1::CachePolicy& policy);

v1::Outcome drop_cache_entries(context& on, const v1::DropCacheRequest& request);
void drop_entries_with_tree(context& on, std::string_view tree);
void expire_cache_entry(context& on, std::string_view cache_key);
/// Drops the oldest entries that alone keep files, until the store has at most `bytes_max`. False: it still has more.
bool evict_cache_until(context& on, std::uint64_t bytes_max);

/// The external input that the worker has found changed after the command, if any.
std::string reported_changed_input(const context& on, task_id id, const v1::TaskStatus& status);

/// Stores the entry of a step that a worker has completed, and gives up its key.
void note_cached_step_ended(context& on, task_id id, v1::TaskStatus& status);

/// The row of a step that waits for another with this cache key.
std::string waiter_row(std::string_view cache_key, task_id id);
/// The row of a step that would run with this cache key; see core/files/cache_twins.hpp.
std::string candidate_row(std::string_view cache_key, task_id id);

/// The task no longer runs with its key, or waits for it.
void leave_key(context& on, task_id id, const std::string& cache_key);

/// The task goes on without its cache key, so that the next step that waits for the key runs too.
void release_cache_key(context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
