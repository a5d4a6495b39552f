#pragma once

#include <functional>

#include "base/result.hpp"
#include "hive/v1/api.pb.h"

namespace hive::gateway {

using reports_callback = std::function<void(const result<v1::ReportTasksResponse>&)>;
using reports_sender = std::function<void(v1::ReportTasksRequest, reports_callback)>;

/// Sends a batch of reports in parts that every node accepts, one after the other, and joins the outcomes. A report
/// that is too large even alone is refused by itself. Any other failure of a part fails the batch, which the worker can
/// safely send again.
void send_reports_in_parts(v1::ReportTasksRequest batch, reports_sender send, reports_callback done);

}  // namespace hive::gateway
