#pragma once

#include <cstdint>
#include <string>

#include <caf/message.hpp>

#include "base/result.hpp"
#include "hive/v1/api.pb.h"

/// A node ignores the fields of a request that came after its release. A filter that it ignores would select every
/// task, so the client rewrites such a request, or refuses it itself.
namespace hive {

/// The rules level of release 1.MINOR.0. Each release has one.
constexpr std::uint32_t level_of_release_1(std::uint32_t minor) { return 19 + minor; }

/// The rules level of the node's release, which may be higher than that of its cluster.
std::uint32_t release_level(const v1::HelloResponse& hello);

/// Whether the node is of release 1.1.0 or older. Only later releases tell their log's time.
inline bool is_release_1_1_or_older(const v1::HelloResponse& hello) { return hello.log_unix_ms() == 0; }

/// Rewrites the request for a node whose release has this level. Fails if such a node could not be told all of it.
result<void> adapt_to_release(caf::message& request, std::uint32_t level);

/// failed_precondition, for such a request to such a node.
error node_is_too_old(std::string field = {});
/// The same for a caller with a scope, and a node of release 1.1.0 or older.
error scopes_are_unknown();

}  // namespace hive
