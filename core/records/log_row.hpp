#pragma once

#include <string_view>

#include "hive/v1/command.pb.h"

namespace hive::core {

/// A row of table::task_log. Throws table_error data_loss if it cannot be read.
v1::TaskLogRow read_log_row(std::string_view value);

/// Whether more can be put behind it; not in rows written at level 5 of the rules.
bool is_open_log_row(std::string_view value);

}  // namespace hive::core
