#pragma once

#include <string>

#include <google/protobuf/message.h>

#include "hive/v1/call.pb.h"

/// The field `call_identity`, in a request of any type.
namespace hive {

/// Whether requests of this type have the field.
bool takes_call_identity(const google::protobuf::Descriptor& request);

/// Empty if the request has none; nullptr if its type has no such field.
const v1::CallIdentity* find_call_identity(const google::protobuf::Message& request);

/// The request's type must have the field. An identity without an id clears it.
void set_call_identity(google::protobuf::Message& request, const v1::CallIdentity& identity);

/// 128 random bits, as hex digits.
std::string new_call_id();

}  // namespace hive
