#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/records/usage_changes.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/limit.pb.h"

namespace hive::core {

/// Reads a page of a usage_summary. The figures may be a commit older or newer than the tables.
using usage_pages = std::function<std::vector<usage_figures>(const std::string& after, std::size_t count)>;

/// One page of limits or queues, with their settings and usage. It reads nothing of those on other pages.
result<v1::ListLimitsResponse> list_limits(const table_reader& tables, const v1::ListLimitsRequest& request,
                                           const usage_pages& limits);
result<v1::ListQueuesResponse> list_queues(const table_reader& tables, const v1::ListQueuesRequest& request,
                                           const usage_pages& queues);

}  // namespace hive::core
