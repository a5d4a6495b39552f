#pragma once

#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.hpp"
#include "hive/v1/api.pb.h"
#include "wire/messages/report_advice.hpp"

namespace hive::gateway {

/// The reports of one HTTP request. A malformed report gets an item of its own, so that the others still count.
class report_list {
 public:
  /// Reads the JSON `text` of the list, and adds its well-formed reports to `request`. Fails with invalid_argument if
  /// the list as a whole is malformed or too large, or if all of its reports are malformed.
  static result<report_list> read(std::string_view text, v1::ReportTasksRequest& request);

  /// Whether the node's response can go to the worker as it is.
  [[nodiscard]] bool is_complete(const v1::ReportTasksResponse& response) const;
  /// The node's response with the items of the malformed reports in their places, and with advice for every refusal.
  [[nodiscard]] v1::ReportTasksResponse complete(const v1::ReportTasksResponse& response) const;

 private:
  /// Returns false if the fault is not that of single reports.
  bool read_each(std::string_view text, v1::ReportTasksRequest& request);

  std::vector<report_outline> outlines_;                               // of the well-formed reports
  std::vector<std::pair<std::size_t, v1::TaskResultItem>> malformed_;  // by their place in the list, ascending
};

}  // namespace hive::gateway
