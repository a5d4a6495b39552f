#pragma once

#include <cstdint>
#include <string>

#include <google/protobuf/message.h>

#include "base/result.hpp"
#include "client/network/node_release.hpp"

/// A node ignores the fields of a request that came after its release. A filter that it ignores would select every
/// task, so the client refuses such a request itself.
namespace hive {

/// Fails if the request's operation, or one of its fields, has a `since` above `level`. See release_level().
result<void> check_known_at_level(const google::protobuf::Message& request, std::uint32_t level);

/// failed_precondition, for such a request to such a node.
error node_is_too_old(std::string field = {});

}  // namespace hive
