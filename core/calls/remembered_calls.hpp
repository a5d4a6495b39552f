#pragma once

#include <cstdint>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: keeps the answers to calls for a while (core/records/call_rows.hpp).
namespace hive::core {

/// Keeps the first answer: a second one for the same id is a replay. Forgets the oldest calls beyond the limits.
v1::Outcome apply_remember_call(context& on, const v1::RememberCall& command);

/// Call when a purge frees an idempotency key. If the key stood for a recent call (base/call_keys.hpp), remembers that
/// call, so that a late copy of it does not create the task or plan again.
void remember_purged_call(context& on, std::string_view idempotency_key, std::int64_t created_unix_ms);

/// Timer call_expiry: forgets the calls that are older than call_retention_ms, within the command's budget.
void on_call_timer(context& on);

}  // namespace hive::core
