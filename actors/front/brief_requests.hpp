#pragma once

#include <algorithm>
#include <cstddef>

#include "actors/context/service_context.hpp"
#include "hive/v1/api.pb.h"

/// Which requests are quick enough to be handled on the network or HTTP thread that has read them.
namespace hive {

/// The payload's JSON is checked and hashed, and an array's items are counted.
inline bool is_quick_to_check(const v1::TaskSpec& spec) {
  constexpr std::size_t payload_bytes_max = 16UL << 10U;
  return !spec.has_fan_out() && spec.payload().size() <= payload_bytes_max;
}

inline bool is_brief_request(const v1::CreateTasksRequest& request) {
  return request.specs_size() <= brief_items_max && std::ranges::all_of(request.specs(), is_quick_to_check);
}

/// `Signal` is a SignalTaskRequest, a SignalByKeyRequest or a JournalRecord.Deliver.
template <class Signal>
bool is_brief_signal(const Signal& request) {
  constexpr std::size_t value_bytes_max = 16UL << 10U;
  return request.value().size() <= value_bytes_max && is_quick_to_check(request.start());
}

inline bool is_brief_request(const v1::ReportTasksRequest& request) {
  const auto is_quick = [](const v1::TaskReport& report) {
    const v1::JournalRecord::Call& call = report.record().call();
    return !call.has_plan() && is_quick_to_check(call.task()) && is_brief_signal(report.record().deliver());
  };
  return request.reports_size() <= brief_items_max && std::ranges::all_of(request.reports(), is_quick);
}

}  // namespace hive
