#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "core/validation/field_path.hpp"
#include "core/validation/text_rules.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// 0 stands for a time that is not set.
constexpr bool is_valid_retention(std::int64_t ms) {
  constexpr std::int64_t retention_ms_min = 1'000;
  constexpr std::int64_t retention_ms_max = 3'650LL * 24 * 3600 * 1000;
  return ms == 0 || (ms >= retention_ms_min && ms <= retention_ms_max);
}

/// `path` is that of the task or queue, such as "spec.".
inline result<void> check_retention(const v1::Retention& times, const field_path& path) {
  constexpr const char* range = "must be from 1 second to 3650 days";
  if (!is_valid_retention(times.completed_ms())) return invalid(path + "retention.completed_ms", range);
  if (!is_valid_retention(times.failed_ms())) return invalid(path + "retention.failed_ms", range);
  if (!is_valid_retention(times.canceled_ms())) return invalid(path + "retention.canceled_ms", range);
  return {};
}

}  // namespace hive::core
