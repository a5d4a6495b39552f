#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: the rows of table::idempotency, for tasks and plans alike.
namespace hive::core {

/// Whose key it is.
struct key_holder {
  std::uint64_t id = 0;
  /// Nothing says that this holder was asked for with other content. The hash is not known of what was created, or is
  /// asked for, by a version that did not make one.
  bool has_same_content = true;
};

/// Who holds the key of this row; nullopt if it is free.
std::optional<key_holder> find_key_holder(const context& on, std::string_view row, std::uint64_t content_hash);
void put_key_holder(context& on, std::string_view row, std::uint64_t id, std::uint64_t content_hash);

/// [stores] From now on, the idempotency key of a request that a unique key has answered leads to that key's holder.
void keep_merged_key(context& on, const v1::CreateTask& request, task_id holder);
/// The task is being erased, and so are those keys.
void purge_merged_keys(context& on, task_id id);

/// already_exists: the key was used for something else. `what` is "task" or "plan".
error key_is_taken(std::string_view name, const std::string& what, std::uint64_t holder, std::string field);

}  // namespace hive::core
