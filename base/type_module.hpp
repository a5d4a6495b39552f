#pragma once

#include <google/protobuf/message.h>

/// TaskSpec.type_module only lets a worker check that it has the function that the caller meant. So it is left out of
/// hashes and comparisons, and is dropped wherever a node of release 1.1.0 could get it.
/// SDKs also send CachePolicy.source_hash unasked, so these functions treat it the same way.
namespace hive {

/// Whether any TaskSpec in the message, at any depth, has a type_module.
bool has_type_modules(const google::protobuf::Message& message);

/// Clears the type_module of every TaskSpec in the message, at any depth.
void clear_type_modules(google::protobuf::Message& message);

}  // namespace hive
