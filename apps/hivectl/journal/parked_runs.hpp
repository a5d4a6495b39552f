#pragma once

#include <string>

#include "apps/hivectl/output/output.hpp"
#include "hive/v1/task.pb.h"

/// How hivectl shows durable functions that a bug has parked.
namespace hive::hivectl {

/// "since 12:00:01, 3 bugs in a row", with the bug unless the task's reason shows it. Empty if it is not parked.
std::string parking_text(const v1::TaskStatus& status);

table parked_table(const google::protobuf::RepeatedPtrField<v1::Task>& tasks);

}  // namespace hive::hivectl
