#pragma once

#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: appends to a task's log, within `log_bytes_max`.
namespace hive::core {

/// Does not store. A full log drops further output, and is marked as truncated. A guarded run or a persistent child
/// can retry for weeks, so its log drops the middle instead, and keeps the first and the last half.
void add_log(context& on, task_id id, v1::TaskStatus& status, v1::TaskLogChunk::Stream stream, std::string_view data);

/// Does not store. Adds a line of the node's own. A log is part of the digest, so the text can change only with a new
/// rules level.
inline void add_log_note(context& on, task_id id, v1::TaskStatus& status, const std::string& text) {
  add_log(on, id, status, v1::TaskLogChunk::STREAM_STDERR, "[hive: " + text + "]\n");
}

}  // namespace hive::core
