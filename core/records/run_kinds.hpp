#pragma once

#include <cstdint>

#include "hive/v1/worker.pb.h"

/// What rules and queries read of a run's options (TaskStatus.run), and of the workers that can continue it.
namespace hive::core {

/// The level of the journal protocol that has digests, markers, shields and parking.
constexpr std::uint32_t workflow_journal_level = 21;

inline bool knows_workflows(const v1::WorkerSpec& worker) { return worker.journal_level() >= workflow_journal_level; }

}  // namespace hive::core
