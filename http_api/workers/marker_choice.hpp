#pragma once

#include "base/result.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The header of POST /sessions that says who replaces markers: "resolve" for the node, "keep" for the worker.
inline constexpr const char* markers_header = "Hive-Markers";

/// Whether the worker that opens a session with this request replaces markers itself. If the node did that too, a
/// result that looks like a marker would be resolved twice. The body must be valid JSON.
result<bool> keeps_markers(const http::request& opening);

}  // namespace hive::gateway
