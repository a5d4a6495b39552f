#pragma once

#include <google/protobuf/message.h>

#include "hive/v1/access.pb.h"

/// The field `caller`, in a request of any type. Only the HTTP API fills it, because it acts for others.
namespace hive {

/// Empty if the request has none, or its type has no such field.
const v1::Caller& find_request_caller(const google::protobuf::Message& request);

/// A caller without a scope and claims clears the field. Does nothing if the request's type has no such field.
void set_request_caller(google::protobuf::Message& request, const v1::Caller& caller);

/// What a request that answers no approval says about this caller: its scope, if it has one.
v1::Caller without_claims(v1::Caller caller);

}  // namespace hive
