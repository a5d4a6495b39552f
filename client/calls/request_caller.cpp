#include "client/calls/request_caller.hpp"

#include <google/protobuf/descriptor.h>

namespace hive {
namespace {

const google::protobuf::FieldDescriptor* request_caller_field(const google::protobuf::Message& request) {
  const auto* const field = request.GetDescriptor()->FindFieldByName("caller");
  return field != nullptr && field->message_type() == v1::Caller::descriptor() ? field : nullptr;
}

}  // namespace

const v1::Caller& find_request_caller(const google::protobuf::Message& request) {
  const auto* const field = request_caller_field(request);
  if (field == nullptr) return v1::Caller::default_instance();
  return static_cast<const v1::Caller&>(request.GetReflection()->GetMessage(request, field));
}

void set_request_caller(google::protobuf::Message& request, const v1::Caller& caller) {
  const auto* const field = request_caller_field(request);
  if (field == nullptr) return;
  if (!caller.has_scope() && caller.claims().empty()) return request.GetReflection()->ClearField(&request, field);
  request.GetReflection()->MutableMessage(&request, field)->CopyFrom(caller);
}

v1::Caller without_claims(v1::Caller caller) {
  if (!caller.has_scope()) return {};
  caller.clear_claims();
  return caller;
}

}  // namespace hive
