#pragma once

#include <cstdint>
#include <string_view>

#include "core/machine/machine_state.hpp"

/// Internal to core/files and core/cache: how entries come and go.
namespace hive::core {

/// Keeps the result of a step that a worker has completed, in place of an entry with its key.
void put_cache_entry(context& on, task_id id, const v1::TaskStatus& status);
/// "build", or "build[3]" for an item.
std::string cached_step_name(task_id id, const v1::TaskStatus& status, const v1::PlanStep& step);
std::int64_t ttl_ms_of(const v1::CachePolicy& policy);

v1::Outcome drop_cache_entries(context& on, const v1::DropCacheRequest& request);
void drop_entries_with_tree(context& on, std::string_view tree);
void expire_cache_entry(context& on, std::string_view cache_key);
/// Drops the oldest entries that alone keep files, until the store has at most `bytes_max`. False: it still has more.
bool evict_cache_until(context& on, std::uint64_t bytes_max);

// core/cache/step_cache.cpp
void note_cached_step_ended(context& on, task_id id, const v1::TaskStatus& status);
void wake_cache_waiters(context& on, std::string_view cache_key);

}  // namespace hive::core
