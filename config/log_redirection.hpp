#pragma once

#include <spdlog/common.h>

namespace hive::config {

/// Sends all lines from `level` up to `sink`, whatever configure_logging says before or after. A null sink ends that.
/// The previous sink is no longer in use when this returns. Thread-safe.
void redirect_logging(spdlog::sink_ptr sink, spdlog::level::level_enum level);

}  // namespace hive::config
