#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The header of POST /sessions that says who replaces markers: "resolve" for the node, "keep" for the worker.
inline constexpr const char* markers_header = "Hive-Markers";

/// Who replaces the markers in the payloads of a session (base/markers.hpp).
enum class marker_choice : std::uint8_t {
  node,
  worker,            // except in a payload where it could not tell them from data; see is_payload_resolved
  released_package,  // always the worker: it ignores is_payload_resolved, and would resolve the node's values again
};

/// The choice of the worker that opens a session with this request. The body must be valid JSON.
result<marker_choice> marker_choice_of(const http::request& opening);

}  // namespace hive::gateway
