#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: TaskStatus.lost_work and its index, for failures that do not fail their task.
namespace hive::core {

/// Does not store. `reason` is cleanup_failed or message_dropped.
void note_lost_work(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text);

/// Does not store. Takes back `count` losses. The task stays among the failures if it has others.
void forget_lost_work(context& on, task_id id, v1::TaskStatus& status, std::uint32_t count);

/// Timer journal_purge. An entity is never purged, so its last loss is forgotten after the retention time.
void expire_lost_work(context& on, task_id id);

}  // namespace hive::core
