#pragma once

#include <string_view>

#include "hive/v1/task.pb.h"

namespace hive::detail {

/// Each distinct file that a JSON value names. A request must list them, or the node would not keep them.
google::protobuf::RepeatedPtrField<v1::FileRef> files_in(std::string_view json);

}  // namespace hive::detail
