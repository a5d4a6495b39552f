#pragma once

#include <algorithm>
#include <cstddef>

#include "hive/v1/definition.pb.h"
#include "hive/v1/plan_api.pb.h"
#include "hive/v1/schedule.pb.h"

/// The sizes of a plan's arguments, which are the values of its parameters as one JSON object.
namespace hive {

constexpr std::size_t plan_arguments_bytes_max = 8UL << 20U;
/// Arguments up to this size are stored in the plan's own row.
constexpr std::size_t inline_arguments_bytes_max = 64UL << 10U;

/// Whether arguments of this size get rows of their own, and a wider budget for expressions.
inline bool are_large_arguments(std::size_t bytes) { return bytes > inline_arguments_bytes_max; }

/// Whether requests of this type carry arguments, and so may exceed the usual size of a request.
inline bool takes_arguments(const google::protobuf::Descriptor* request) {
  return request == v1::CreatePlanRequest::descriptor() || request == v1::UploadPlanPartRequest::descriptor() ||
         request == v1::SubmitPlanFileRequest::descriptor() || request == v1::RunDefinitionRequest::descriptor() ||
         request == v1::RerunPlanRequest::descriptor() || request == v1::SetScheduleRequest::descriptor();
}

/// The number of bytes by which its arguments let a request exceed the usual size.
template <class Request>
std::size_t argument_bytes_of(const Request& request) {
  std::size_t bytes = 0;
  if constexpr (requires { request.arguments(); }) bytes += request.arguments().size();
  if constexpr (requires { request.document(); }) bytes += request.document().arguments().size();
  if constexpr (requires { request.spec().plan(); })
    bytes += request.spec().plan().arguments().size() + request.spec().definition().arguments().size();
  return std::min(bytes, plan_arguments_bytes_max);
}

}  // namespace hive
