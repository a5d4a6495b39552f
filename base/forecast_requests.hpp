#pragma once

#include <cstddef>

#include "base/argument_limits.hpp"

/// Dry runs that say which steps would hit the cache.
namespace hive {

/// A forecast stores nothing, so its steps and listings may use all the room that other requests have for arguments.
constexpr std::size_t forecast_extra_bytes = plan_arguments_bytes_max;

inline bool asks_for_forecast(const google::protobuf::Message& request) {
  using google::protobuf::DynamicCastToGenerated;
  if (request.GetDescriptor() == v1::SubmitPlanFileRequest::descriptor())
    return DynamicCastToGenerated<v1::SubmitPlanFileRequest>(&request)->with_forecast();
  return request.GetDescriptor() == v1::RerunPlanRequest::descriptor() &&
         DynamicCastToGenerated<v1::RerunPlanRequest>(&request)->dry_run();
}

}  // namespace hive
