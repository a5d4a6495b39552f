#pragma once

#include <cstddef>
#include <string>

#include "base/result.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/worker.pb.h"

namespace hive::core {

constexpr std::size_t worker_version_bytes_max = 64;

/// invalid_argument unless the text can be the version of a worker's code. An empty one passes.
result<void> check_version(const std::string& version, const std::string& field);

/// Checks a worker's `version` and `workflows`.
result<void> check_worker_code(const v1::WorkerSpec& spec, const core_limits& limits);

}  // namespace hive::core
