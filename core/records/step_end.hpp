#pragma once

#include <cstdint>

#include "hive/v1/task.pb.h"

namespace hive::core {

/// How a step that has ended counts for those that need it (v1::StepTrigger).
enum class need_end : std::uint8_t { good, passed_over, bad };
need_end end_of(const v1::TaskStatus& status);

}  // namespace hive::core
