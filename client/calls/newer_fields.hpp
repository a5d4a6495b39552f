#pragma once

#include <caf/message.hpp>

#include "base/result.hpp"
#include "hive/v1/api.pb.h"

/// A node ignores the fields of a request that came after its release. A filter that it ignores would select every
/// task, so the client rewrites such a request, or refuses it itself.
namespace hive {

/// Whether the node is of release 1.0.0 or older. Both releases report the version 0.1.0.
inline bool is_release_1_0(const v1::HelloResponse& hello) { return hello.version() == "0.1.0"; }

/// Whether the node is of release 1.1.0 or older. Only later releases tell their log's time.
inline bool is_release_1_1_or_older(const v1::HelloResponse& hello) { return hello.log_unix_ms() == 0; }

inline bool is_release_1_2_or_older(const v1::HelloResponse& hello) {
  return is_release_1_1_or_older(hello) || hello.version().starts_with("1.2.");
}

/// Rewrites the request for a node of release 1.1.0 or older. Fails if such a node could not be told all of it.
result<void> adapt_to_release_1_1(caf::message& request);
/// The same for a node of release 1.2.0 or older.
result<void> adapt_to_release_1_2(caf::message& request);

/// Whether the request uses a field that release 1.0.0 does not know.
bool uses_newer_fields(const caf::message& request);

/// failed_precondition, for such a request to such a node.
error node_is_too_old();
/// The same for a caller with a scope, and a node of release 1.1.0 or older.
error scopes_are_unknown();

}  // namespace hive
